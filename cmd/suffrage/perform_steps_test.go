package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/owner/unfinished"
)

func TestOpenProcedureOnTheCommandLine(t *testing.T) {
	o := newOwner(t, membertest.New(t, membertest.Options{Size: 1}).Members...)
	expect := func(code int, want string, args ...string) {
		t.Helper()
		var out, notes strings.Builder
		got := run(t.Context(), append(args, "--config", o.settings), &out, &notes)
		if said := strings.Join(strings.Fields(out.String()+notes.String()), " "); got != code || strings.Count(said, want) != 1 {
			t.Errorf("%v: want exit code %d and once %q, got %d: %s", args, code, want, got, said)
		}
	}
	secondCommand := func(context.Context) error {
		expect(exitFailed, "another command is changing this host", "join", "127.0.0.1", "no-code")
		return nil
	}
	p := procedure.Procedure{Name: "leave", Resume: advice.Sudo("suffrage leave"), Journal: unfinished.JournalAt(o.settings),
		Steps: []procedure.Step{{Name: "first", Do: secondCommand}}}
	proceduretest.KillAt(t, "after first", p.Run)

	const line = "leave is not complete on this host. To continue: sudo suffrage leave"
	expect(exitOK, line, "status")
	expect(exitOK, line, "status", "-o", "json")
	if err := os.Remove(filepath.Join(filepath.Dir(o.settings), "host.key")); err != nil {
		t.Fatal(err)
	}
	expect(exitUsage, line, "status")
}
