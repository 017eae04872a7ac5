package etcd

import (
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
)

func TestCallersStayWithTheirEntries(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cfg, ctx := DefaultConfig(), t.Context()
	cfg.Endpoints = membertest.New(t, membertest.Options{Size: 1}).Endpoints()
	kv, err := cfg.Client()
	must(nil, err)
	defer kv.Close()
	at := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	prepare := func(name string, entries int) clientv3.Txn {
		words := slices.Repeat([]LogEntry{{At: at, By: name, What: "pause"}}, entries)
		writes, err := appendLogWrites(WithCaller(ctx, Caller{name + "@h1", ProofLogin}), kv, nil, words...)
		must(nil, err)
		return kv.Txn(ctx).Then(writes...)
	}
	expect := func(entries, callers int) {
		t.Helper()
		history, err := HistoryEntries(ctx, kv, MaxLogEntries)
		must(nil, err)
		stored, err := kv.Get(ctx, callersPrefix, clientv3.WithPrefix())
		must(nil, err)
		if len(history) != entries || len(stored.Kvs) != callers {
			t.Fatalf("got %d entries and %d callers, want %d and %d", len(history), len(stored.Kvs), entries, callers)
		}
		for _, e := range history {
			if e.User != e.By+"@h1" {
				t.Fatalf("an entry has the wrong caller: %+v", e)
			}
		}
	}

	// All three read the empty log, and two of them in the same second.
	anna, ben := prepare("anna", 1), prepare("ben", 1)
	at = at.Add(time.Second)
	late := prepare("emil", 1)
	must(anna.Commit())
	must(ben.Commit())
	must(late.Commit())
	expect(3, 3)

	first, err := kv.Get(ctx, wordsPrefix, clientv3.WithFirstRev()...)
	must(nil, err)
	if got := string(first.Kvs[0].Value); got != `{"at":"2026-03-01T00:00:00Z","by":"anna","what":"pause"}` {
		t.Errorf("older versions cannot read %s", got)
	}

	const batch = 50
	for range MaxLogEntries/batch + 1 {
		must(prepare("carl", batch).Commit())
	}
	expect(MaxLogEntries, MaxLogEntries/batch)

	at = at.Add(-time.Hour) // etcd refuses a transaction that writes into a range that it deletes
	must(prepare("dora", 1).Commit())
	expect(MaxLogEntries, MaxLogEntries/batch+1)
}
