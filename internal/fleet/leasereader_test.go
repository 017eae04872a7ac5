package fleet

import (
	"context"
	"errors"
	"testing"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/lease"
	"suffrage/lease/leasetest"
	"suffrage/membership/etcd"
)

func TestLeaseReaderKeepsItsConnection(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	store, r := etcd.OwnLease(etcdClient(t, c)), &LeaseReader{}
	defer r.Close()
	r.Settings.Etcd, r.Settings.Controller.LeaseStore = etcd.DefaultConfig(), settings.LeaseInEtcd
	r.Settings.Etcd.Endpoints = c.Endpoints()
	read := func(term uint64) *leaseSources {
		t.Helper()
		if err := leasetest.Hold(t.Context(), store, "h1", term, nil); err != nil {
			t.Fatal(err)
		}
		if got, err := r.Lease(t.Context()); err != nil || got.Holder.Host != "h1" || got.Term != lease.Term(term) {
			t.Fatalf("%+v, %v; want term %d", got, err, term)
		}
		return r.open
	}
	first := read(1)
	if read(2) != first {
		t.Error("it connected again")
	}
	first.kv.Close()
	if read(3) == first {
		t.Error("it kept a broken connection")
	}
	if members, err := r.Members(t.Context()); err != nil || len(members) != 1 {
		t.Errorf("members: %v, %v", members, err)
	}
}

// An API server that hangs, or an etcd that refuses the host, does not delay the other source.
func TestFirstAnswerCounts(t *testing.T) {
	refusal := errors.New("no certificate")
	hangs := func(ctx context.Context) (lease.Record, error) { <-ctx.Done(); return lease.Record{}, ctx.Err() }
	fails := func(context.Context) (lease.Record, error) { return lease.Record{}, refusal }
	answers := func(context.Context) (lease.Record, error) { return lease.Record{Term: 7}, nil }
	if r, err := firstAnswer(t.Context(), []leaseRead{hangs, fails, answers}); err != nil || r.Term != 7 {
		t.Errorf("%+v, %v", r, err)
	}
	if _, err := firstAnswer(t.Context(), []leaseRead{fails, fails}); !errors.Is(err, refusal) {
		t.Errorf("without an answer: %v", err)
	}
}
