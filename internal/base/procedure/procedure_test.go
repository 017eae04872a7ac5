package procedure_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/procedure/proceduretest"
)

// example is a procedure with the steps a, b and c, which only note that they ran.
type example struct {
	procedure.Procedure
	ran, printed []string
}

func newExample(t *testing.T) *example {
	e := &example{}
	e.Name, e.Resume = "example", advice.Sudo("suffrage example")
	e.Journal = procedure.Journal(filepath.Join(t.TempDir(), "journal"))
	e.Progress = func(line string) { e.printed = append(e.printed, line) }
	for _, name := range []string{"a", "b", "c"} {
		e.Steps = append(e.Steps, procedure.Step{Name: name, Title: "do " + name, Do: func(context.Context) error {
			e.ran = append(e.ran, name)
			return nil
		}})
	}
	return e
}

func (e *example) interrupted(t *testing.T) (names []string) {
	entries, err := e.Journal.Interrupted()
	must(t, err)
	for _, entry := range entries {
		names = append(names, entry.Name)
	}
	return names
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantLines(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func returning(err error) func(context.Context) error {
	return func(context.Context) error { return err }
}

func TestOnlyTheInterruptedStepRunsTwice(t *testing.T) {
	proceduretest.KillAtEveryStep(t, func(t *testing.T) proceduretest.Host {
		e := newExample(t)
		return proceduretest.Host{Journal: e.Journal, Run: e.Run, State: func() any { return slices.Compact(e.ran) }}
	})
}

func TestHostOverrulesJournal(t *testing.T) {
	e := newExample(t)
	proceduretest.KillAt(t, "before c", e.Run)
	e.Steps[0].Always = true
	e.Steps[1].Done = func(context.Context) (bool, error) { return false, nil }
	e.Steps[2].Done = func(context.Context) (bool, error) { return true, nil }
	must(t, e.Run(t.Context()))
	wantLines(t, e.ran, "a", "b", "a", "b")
}

func TestListAndProgressShowTheRemainingSteps(t *testing.T) {
	e := newExample(t)
	e.Finished = []string{"a"}
	e.Steps[1].Title = ""
	e.Steps[2].Details = []string{"write x", "write y"}
	lines, err := e.List(t.Context())
	must(t, err)
	wantLines(t, lines, "write x", "write y")
	must(t, e.Run(t.Context()))
	wantLines(t, e.ran, "b", "c")
	wantLines(t, e.printed, "2/2 do c")
	if _, err := os.Stat(string(e.Journal)); err == nil {
		t.Error("the empty journal is left")
	}
}

func TestFailureKeepsDataPrivately(t *testing.T) {
	e, data, full := newExample(t), "planned", errors.New("the disk is full")
	e.Data = &data
	e.Steps[0].Do = func(context.Context) error { data = "changed"; return nil }
	e.Steps[1].Do = returning(full)
	if err := e.Run(t.Context()); !errors.Is(err, full) || !strings.HasSuffix(err.Error(), "sudo suffrage example") {
		t.Fatal(err)
	}
	var stored string
	entry, err := e.Journal.Load(e.Name, &stored)
	must(t, err)
	wantLines(t, append(entry.Done, stored), "a", "changed")
	for _, path := range []string{string(e.Journal), e.Journal.File(e.Name)} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("others can read %s: %v", path, err)
		}
	}
}

func TestRefusalKeepsOnlyAnEarlierEntry(t *testing.T) {
	e, refused := newExample(t), errors.New("refused")
	e.Steps[0].Do = returning(procedure.Refuse(refused))
	for _, want := range [][]string{nil, {"example"}} {
		if err := e.Run(t.Context()); err != refused {
			t.Fatal(err)
		}
		wantLines(t, e.interrupted(t), want...)
		proceduretest.KillAt(t, "before a", e.Run)
	}
}

func TestStepEndsProcedure(t *testing.T) {
	e := newExample(t)
	e.Steps[1].Do = returning(procedure.ErrEnd)
	must(t, e.Run(t.Context()))
	wantLines(t, e.ran, "a")
	wantLines(t, e.interrupted(t))
}

func TestOneProcedureAtATime(t *testing.T) {
	e, other := newExample(t), newExample(t)
	other.Name, other.Journal = "other", e.Journal
	proceduretest.KillAt(t, "before a", other.Run)
	e.Steps[0].Do = func(context.Context) error {
		if err := other.Run(t.Context()); !errors.Is(err, procedure.ErrBusy) {
			t.Errorf("a second procedure: %v", err)
		}
		wantLines(t, e.interrupted(t), "other")
		return nil
	}
	ctx, unlock, err := e.Journal.Lock(t.Context())
	must(t, err)
	must(t, e.Run(ctx))
	unlock()
	must(t, other.Run(t.Context()))
}

func TestInnerProcedureIsPartOfItsStep(t *testing.T) {
	e, inner := newExample(t), newExample(t)
	inner.Name, inner.Journal = "inner", e.Journal
	inner.Steps[2].Do = returning(procedure.Refuse(errors.New("refused")))
	e.Steps[1].Do = inner.Run
	if e.Run(t.Context()) == nil {
		t.Fatal("the refusal is lost")
	}
	wantLines(t, inner.ran, "a", "b")
	wantLines(t, inner.printed)
	wantLines(t, e.interrupted(t), "example")
}

func TestStoredEntries(t *testing.T) {
	e := newExample(t)
	file := e.Journal.File(e.Name)
	must(t, os.Mkdir(string(e.Journal), 0o700))
	must(t, os.WriteFile(filepath.Join(string(e.Journal), "lock"), []byte(e.Name), 0o600)) // as after SIGKILL
	must(t, os.WriteFile(file, []byte(`{"name":"example","done":["a","z"],"newer":1}`), 0o600))
	wantLines(t, e.interrupted(t), "example")
	proceduretest.KillAt(t, "before c", e.Run)
	if stored, _ := os.ReadFile(file); !strings.Contains(string(stored), `"newer":1`) {
		t.Errorf("the key of a newer version is lost: %s", stored)
	}
	must(t, os.WriteFile(file, []byte("{"), 0o600))
	if err := e.Run(t.Context()); err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("with a damaged entry: %v", err)
	}
	wantLines(t, e.ran, "b")
}

func TestWaitNamesItsReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExample(t)
		err := procedure.Wait(t.Context(), e.Progress, time.Minute, func(context.Context) string { return "etcd starts" })
		if err == nil || !strings.Contains(err.Error(), "after 1m0s: etcd starts") {
			t.Error(err)
		}
		wantLines(t, e.printed, "Waiting: etcd starts")
	})
}
