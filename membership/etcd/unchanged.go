package etcd

import (
	"context"
	"reflect"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/reuse"
)

// prefixVersion identifies the contents of all keys under a prefix. A write changes the newest key, and a deletion
// the count. A restore can repeat revisions, so the cluster and its term belong to it.
type prefixVersion struct {
	cluster, term uint64
	newestKey     string
	modRevision   int64
	count         int64
}

// versionOf returns the version in the last response of a transaction.
func versionOf(t *clientv3.TxnResponse) prefixVersion {
	r := t.Responses[len(t.Responses)-1].GetResponseRange()
	v := prefixVersion{cluster: t.Header.GetClusterId(), term: t.Header.GetRaftTerm(), count: r.Count}
	if len(r.Kvs) > 0 {
		v.newestKey, v.modRevision = string(r.Kvs[0].Key), r.Kvs[0].ModRevision
	}
	return v
}

// keptRead is the previous result of readIfChanged.
type keptRead struct {
	reads  []clientv3.Op
	result *clientv3.TxnResponse
}

// keptReadKey is the key of a prefix's keptRead in package reuse.
type keptReadKey string

// Close does nothing, because a keptRead has no connection.
func (keptRead) Close() error { return nil }

// readIfChanged makes reads of keys under a prefix in one transaction. If ctx allows reuse, it first asks a quorum
// whether any key there has changed, and otherwise returns the previous responses. So the result is as current as
// that of a new read. Nobody may change it.
func readIfChanged(ctx context.Context, kv clientv3.KV, prefix string, reads ...clientv3.Op) (*clientv3.TxnResponse, error) {
	read := func(ops ...clientv3.Op) (*clientv3.TxnResponse, error) {
		r, err := kv.Do(ctx, clientv3.OpTxn(nil, ops, nil))
		return r.Txn(), err
	}
	if !reuse.IsAllowed(ctx) {
		return read(reads...)
	}
	version := clientv3.OpGet(prefix, append(clientv3.WithLastRev(), clientv3.WithKeysOnly())...)
	if kept, ok := reuse.Take(ctx, keptReadKey(prefix)).(keptRead); ok && reflect.DeepEqual(kept.reads, reads) {
		now, err := read(version)
		if err != nil {
			return nil, err
		}
		if versionOf(now) == versionOf(kept.result) {
			reuse.Keep(ctx, keptReadKey(prefix), kept)
			return &clientv3.TxnResponse{Header: now.Header, Succeeded: true, Responses: kept.result.Responses}, nil
		}
	}
	result, err := read(append(slices.Clone(reads), version)...)
	if err == nil {
		reuse.Keep(ctx, keptReadKey(prefix), keptRead{reads, result})
	}
	return result, err
}
