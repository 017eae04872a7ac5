package snapshots

import (
	"bytes"
	"context"
	"fmt"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

// Entry is a key with its value, as it is at the end of a snapshot's history.
type Entry struct {
	Key   string
	Value []byte
}

// Scan visits the keys with a prefix in a verified snapshot, the last written first, until visit returns false.
func Scan(ctx context.Context, path, prefix string, visit func(Entry) bool) error {
	return scanLive(ctx, path, prefix, func(kv *mvccpb.KeyValue) bool { return visit(Entry{string(kv.Key), kv.Value}) })
}

func scanLive(ctx context.Context, path, prefix string, visit func(*mvccpb.KeyValue) bool) error {
	err := view(path, func(tx *bolt.Tx) error {
		seen := map[string]bool{}
		c := tx.Bucket(schema.Key.Name()).Cursor()
		for revision, entry := c.Last(); revision != nil && ctx.Err() == nil; revision, entry = c.Prev() {
			key, err := decodeKey(entry)
			if err != nil {
				return err
			}
			if !bytes.HasPrefix(key, []byte(prefix)) || seen[string(key)] {
				continue
			}
			if seen[string(key)] = true; mvcc.IsTombstone(revision) {
				continue
			}
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(entry, &kv); err != nil || !visit(&kv) {
				return err
			}
		}
		return context.Cause(ctx)
	})
	if err != nil {
		return fmt.Errorf("snapshots: read %s in %s: %w", prefix, path, err)
	}
	return nil
}
