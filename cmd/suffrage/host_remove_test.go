package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// A host that is about to get a vote stays in the fleet: without its agent nobody could fence it.
func TestHostOfAnOpenOperationStays(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	o := newOwner(t, c.Members[0])
	kv, err := clientv3.New(clientv3.Config{Endpoints: c.Endpoints()})
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	now := time.Now().UTC()
	journal, err := json.Marshal(membership.Operation{ID: "op-1", In: "h1", Term: 1, By: "anna", Begun: now})
	if err != nil {
		t.Fatal(err)
	}
	record := lease.Record{Term: 1, Duration: fitness.Duration(15 * time.Second), Since: now, Journal: journal}
	if _, err := etcd.OwnLease(kv).Put(t.Context(), record, ""); err != nil {
		t.Fatal(err)
	}
	var out, notes strings.Builder
	code := run(t.Context(), []string{"host", "remove", "h1", "--config", o.settings}, &out, &notes)
	if code != exitFailed || !strings.Contains(notes.String(), "nothing was changed: operation op-1 is open") {
		t.Errorf("exit %d: %s", code, notes.String())
	}
}
