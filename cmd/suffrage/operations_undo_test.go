package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestUndoCommand(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	o, kv := newOwner(t, c.Members...), configured(t, c)
	o.fails(exitFailed, "no operation is open", "operations", "undo")

	listed, err := kv.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	op := membership.Operation{ID: "op-1", In: "h2", Term: 1, By: "anna", Begun: time.Now().UTC(),
		ClusterID: fmt.Sprintf("%x", listed.Header.ClusterId), MembersBefore: []string{fmt.Sprintf("%x", listed.Members[0].ID)}}
	journal, err := json.Marshal(op)
	if err != nil {
		t.Fatal(err)
	}
	var version lease.Version
	writeJournal := func(journal []byte) (err error) {
		record := lease.Record{Term: 1, Duration: fitness.Duration(15 * time.Second), Since: op.Begun, Journal: journal}
		version, err = etcd.OwnLease(kv).Put(t.Context(), record, version)
		return err
	}
	if err := writeJournal(journal); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"pause", "mode dry-run", "mode lead --yes", "operations stop op-1"} {
		if out, notes, _ := o.run(strings.Fields(command)...); !strings.Contains(out+notes, "suffrage operations undo") {
			t.Errorf("%s does not name the undo:\n%s%s", command, out, notes)
		}
	}
	o.fails(exitUsage, `no operation "op-2" is open`, "operations", "undo", "op-2", "--yes")
	o.fails(exitUsage, "add --yes", "operations", "undo")

	// The test plays the controller. Only an undone operation is a success.
	for outcome, want := range map[membership.Outcome]int{membership.Undone: exitOK, membership.Completed: exitFailed} {
		_, err := kv.Delete(t.Context(), "/suffrage/operations/op-1")
		if err := errors.Join(err, writeJournal(journal)); err != nil {
			t.Fatal(err)
		}
		requested, recorded := kv.Watch(t.Context(), "/suffrage/undo"), make(chan error, 1)
		go func() {
			<-requested
			ended := op
			ended.Outcome, ended.Ended = outcome, time.Now()
			if outcome == membership.Undone {
				ended.TurnedBack = "anna asked to undo it"
				ended.Figures = []membership.Datum{{Name: "goal_undo_remove-member", Peer: "h2"}, {Name: "goal_undo_retire", Peer: "h2"}}
			}
			recorded <- errors.Join(etcd.NewHistory(kv, nil).Record(t.Context(), 1, ended), writeJournal(nil))
		}()
		out, notes, code := o.run("operations", "undo", "--yes")
		if code != want || !strings.Contains(out, "operation op-1: "+string(outcome)) {
			t.Fatalf("%s: exit %d:\n%s%s", outcome, code, notes, out)
		}
		for _, line := range []string{"being undone: anna asked", "removing the member of h2", "making h2 a standby again"} {
			if outcome == membership.Undone && strings.Count(notes, line) != 1 {
				t.Errorf("want %q once:\n%s", line, notes)
			}
		}
		if err := <-recorded; err != nil {
			t.Fatal(err)
		}
	}
}
