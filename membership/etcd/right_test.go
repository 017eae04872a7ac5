package etcd

import (
	"context"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
)

// On a slow link the Lease is renewed during each read, and sometimes during the write too.
func TestGuardedUpdateBetweenRenewals(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Endpoints = membertest.New(t, membertest.Options{Size: 1}).Endpoints()
	kv, err := cfg.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	var version int64
	renew := func() {
		put, err := kv.Put(t.Context(), "lease", "held")
		if err != nil {
			t.Fatal(err)
		}
		version = put.Header.Revision
	}
	rights, plans := 0, 0
	right := func(context.Context) (clientv3.Cmp, error) {
		held := clientv3.Compare(clientv3.ModRevision("lease"), "=", version)
		if rights++; rights == 1 {
			renew()
		}
		return held, nil
	}
	err = guardedUpdate(t.Context(), kv, right, "key", func([]byte) ([]clientv3.Op, error) {
		plans++
		renew()
		return []clientv3.Op{clientv3.OpPut("key", "written")}, nil
	})
	if err != nil || rights != 2 || plans != 1 {
		t.Fatalf("%v after %d looks at the Lease and %d plans; want 2 and 1", err, rights, plans)
	}
	if got, err := kv.Get(t.Context(), "key"); err != nil || len(got.Kvs) != 1 {
		t.Errorf("the key was not written: %v", err)
	}
}
