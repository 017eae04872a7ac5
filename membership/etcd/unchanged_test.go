package etcd

import (
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestKeysAreReadAgainAfterEachChange(t *testing.T) {
	r := newRoutineRounds(t, 1)
	kv, err := r.cfg.Client()
	r.must(err)
	defer kv.Close()
	read := func() *clientv3.TxnResponse {
		got, err := readIfChanged(r.ctx, kv, "/p/", clientv3.OpGet("/p/", clientv3.WithPrefix()))
		r.must(err)
		return got
	}
	put, remove := clientv3.OpPut, clientv3.OpDelete
	read()
	for _, step := range []struct {
		writes []clientv3.Op
		want   string
	}{
		{[]clientv3.Op{put("/p/a", "1"), put("/p/b", "2")}, "12"},
		{[]clientv3.Op{put("/p/a", "3")}, "32"},
		{[]clientv3.Op{put("/p/a", "4")}, "42"},
		{[]clientv3.Op{remove("/p/b"), put("/p/c", "5")}, "45"},
		{[]clientv3.Op{remove("/p/a")}, "5"},
		{[]clientv3.Op{remove("/p/c")}, ""},
	} {
		_, err := kv.Txn(r.ctx).Then(step.writes...).Commit()
		r.must(err)
		changed, got := read(), ""
		for _, pair := range changed.Responses[0].GetResponseRange().Kvs {
			got += string(pair.Value)
		}
		if got != step.want {
			t.Errorf("read %q, want %q", got, step.want)
		}
		_, err = kv.Put(r.ctx, "/elsewhere", "x")
		if r.must(err); read().Responses[0] != changed.Responses[0] {
			t.Errorf("etcd has sent %q again", got)
		}
	}
}

// A change of any other key would stay unnoticed.
func TestPreloadedKeysHaveOwnPrefix(t *testing.T) {
	for _, read := range preloadedReads {
		if !strings.HasPrefix(string(read.KeyBytes()), ownPrefix) {
			t.Errorf("%s is not under %s", read.KeyBytes(), ownPrefix)
		}
	}
}
