package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/owner/action"
)

func TestHistoryHasTheUserBesideBy(t *testing.T) {
	o := newOwner(t, membertest.New(t, membertest.Options{Size: 1}).Members...)
	runCommand := func(args ...string) string {
		var out, notes bytes.Buffer
		if code := runAs(t.Context(), "suffrage", append(args, "--config", o.settings), &out, &notes); code != exitOK {
			t.Fatalf("%q: exit %d: %s", args, code, &notes)
		}
		return out.String()
	}
	runCommand("pause", "--by", "anna")
	var history []map[string]string
	if err := json.Unmarshal([]byte(runCommand("history", "-o", "json")), &history); err != nil || len(history) != 1 {
		t.Fatalf("the history has %v, %v", history, err)
	}
	user := action.CurrentCaller().User
	if e := history[0]; e["by"] != "anna" || e["user"] != user || e["proof"] != "login" {
		t.Errorf("the entry is %v", e)
	}
	if table := runCommand("history"); !strings.Contains(table, user) {
		t.Errorf("the table lacks %s: %s", user, table)
	}
}
