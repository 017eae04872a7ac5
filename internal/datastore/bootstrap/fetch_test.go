package bootstrap_test

import (
	"context"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/reuse"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/member/membertest"
)

// countingKV counts the reads that return values.
type countingKV struct {
	clientv3.KV
	values int
}

func (c *countingKV) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if !clientv3.OpGet(key, opts...).IsKeysOnly() {
		c.values++
	}
	return c.KV.Get(ctx, key, opts...)
}

func TestFetchReadsValuesOnlyAfterAChange(t *testing.T) {
	m := membertest.New(t, membertest.Options{Size: 1}).Members[0]
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{m.Config.AdvertiseClient}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	ctx, closeKept := reuse.Allow(t.Context())
	defer closeKept()
	kv, key := &countingKV{KV: client}, bootstrap.Key("token")
	for i, step := range []struct {
		op    clientv3.Op
		want  string
		reads int
	}{
		{clientv3.OpPut(key, "first"), "first", 1},
		{clientv3.OpPut("/registry/pod", "other"), "first", 1},
		{clientv3.OpPut(key, "second"), "second", 2},
		{clientv3.OpDelete(key), "", 3},
	} {
		if _, err := client.Do(ctx, step.op); err != nil {
			t.Fatal(err)
		}
		if records, err := bootstrap.Fetch(ctx, kv); err != nil || string(records[key]) != step.want || kv.values != step.reads {
			t.Errorf("step %d: %q after %d reads of values, %v; want %q after %d", i, records[key], kv.values, err, step.want, step.reads)
		}
	}
}

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}
