package kubernetes_test

import (
	"testing"

	"suffrage/lease"
	"suffrage/lease/kubernetes"
	"suffrage/lease/leasetest"
)

// An agent that reads the Lease from etcd sees what the API server answers.
func TestLeaseIsReadFromEtcd(t *testing.T) {
	t.Parallel()
	s, st := fleet(t)
	cl := etcdOf(t, s)
	compare := func() lease.Record {
		t.Helper()
		seen, err := st.Get(patient(t))
		if err != nil {
			t.Fatal(err)
		}
		got, err := cl.Get(patient(t), st.EtcdKey())
		if err != nil || len(got.Kvs) != 1 {
			t.Fatalf("%v, %v", got, err)
		}
		r, err := kubernetes.DecodeStored(got.Kvs[0].Value)
		if err != nil || !r.Equal(seen.Current()) {
			t.Fatalf("etcd has %+v (%v), and the API server %+v", r, err, seen.Current())
		}
		return r
	}
	if err := leasetest.Hold(patient(t), st, "h1", 7, "a journal"); err != nil {
		t.Fatal(err)
	}
	if r := compare(); r.Holder.Host != "h1" || r.Term != 7 {
		t.Errorf("held: %+v", r)
	}
	s.Patch(t, path("fleet"), `{"spec":{"holderIdentity":"another-program"}}`)
	if r := compare(); r.Holder.Host != "" {
		t.Errorf("taken by another program: %+v", r)
	}
}
