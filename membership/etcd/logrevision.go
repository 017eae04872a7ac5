package etcd

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// LogRevision returns etcd's revision of the newest entry in the log of the owner's requests, or 0. A request
// and its entry are one write, so each request raises it.
func LogRevision(ctx context.Context, kv clientv3.KV) (int64, error) {
	g, err := kv.Get(ctx, wordsPrefix, append(clientv3.WithLastRev(), clientv3.WithKeysOnly())...)
	if err != nil {
		return 0, fmt.Errorf("etcd: read %s: %w", wordsPrefix, err)
	}
	if len(g.Kvs) == 0 {
		return 0, nil
	}
	return g.Kvs[0].ModRevision, nil
}

// WordAfter returns the first entry that the log got after a revision, or nil.
func WordAfter(ctx context.Context, kv clientv3.KV, revision int64) (*Word, error) {
	g, err := kv.Get(ctx, wordsPrefix, append(clientv3.WithFirstRev(), clientv3.WithMinModRev(revision+1))...)
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w", wordsPrefix, err)
	}
	if len(g.Kvs) == 0 {
		return nil, nil
	}
	w, err := decodeWord(g.Kvs[0].Key, g.Kvs[0].Value)
	if err != nil {
		return nil, err
	}
	return &w, nil
}

type logRevisionKey struct{}

// IfLogEndsAt returns a context in which a change of marks, policy or request fails with ErrConflict if the
// log has an entry after the revision. etcd checks that with the write, so only one of two such changes succeeds.
func IfLogEndsAt(ctx context.Context, revision int64) context.Context {
	return context.WithValue(ctx, logRevisionKey{}, revision)
}

// logConditions returns the condition of IfLogEndsAt, if the context has one.
func logConditions(ctx context.Context) []clientv3.Cmp {
	revision, ok := ctx.Value(logRevisionKey{}).(int64)
	if !ok {
		return nil
	}
	return []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(wordsPrefix), "<", revision+1).WithPrefix()}
}
