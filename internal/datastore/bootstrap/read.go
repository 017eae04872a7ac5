package bootstrap

import (
	"bytes"
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"suffrage/internal/base/reuse"
)

// Fetch returns the records of a running etcd. It needs no quorum. If ctx allows reuse, it reads their values only
// after a change, and nobody may change the result.
func Fetch(ctx context.Context, kv clientv3.KV) (Records, error) {
	read := func(more ...clientv3.OpOption) (*clientv3.GetResponse, error) {
		got, err := kv.Get(ctx, Prefix, append(more, clientv3.WithPrefix(), clientv3.WithSerializable())...)
		if err != nil {
			return nil, fmt.Errorf("read K3s's bootstrap data: %w", err)
		}
		return got, nil
	}
	if kept, ok := reuse.Take(ctx, keptKey{}).(keptRecords); ok {
		keys, err := read(clientv3.WithKeysOnly())
		if err != nil {
			return nil, err
		}
		if versionOf(keys) == kept.version {
			reuse.Keep(ctx, keptKey{}, kept)
			return kept.records, nil
		}
	}

	got, err := read()
	if err != nil {
		return nil, err
	}
	records := Records{}
	for _, entry := range got.Kvs {
		records[string(entry.Key)] = entry.Value
	}
	reuse.Keep(ctx, keptKey{}, keptRecords{versionOf(got), records})
	return records, nil
}

// keptRecords are the previous result of Fetch, under keptKey in package reuse.
type (
	keptKey     struct{}
	keptRecords struct {
		version string
		records Records
	}
)

// Close does nothing, because they have no connection.
func (keptRecords) Close() error { return nil }

// versionOf identifies the values of an answer. A restore can repeat revisions, so the cluster and its term belong to it.
func versionOf(got *clientv3.GetResponse) string {
	version := fmt.Sprint(got.Header.GetClusterId(), got.Header.GetRaftTerm())
	for _, entry := range got.Kvs {
		version += fmt.Sprintf(" %q %d", entry.Key, entry.ModRevision)
	}
	return version
}

// Read returns the records in a snapshot, or in member/snap/db of a stopped etcd. It fails while that etcd runs, and an
// etcd that starts waits for it.
func Read(ctx context.Context, database string) (Records, error) {
	// bbolt turns the kernel's readahead off, so a cold file would be read page by page. etcd maps it like this too.
	return readMapped(ctx, database, unix.MAP_POPULATE)
}

func readMapped(ctx context.Context, database string, mmapFlags int) (records Records, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if damage := recover(); damage != nil { // bbolt panics on a damaged file
			err = fmt.Errorf("%v", damage)
		}
		if err != nil {
			records, err = nil, fmt.Errorf("read K3s's bootstrap data in %s: %w", database, err)
		}
	}()
	db, err := bbolt.Open(database, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second, MmapFlags: mmapFlags})
	if err != nil {
		return nil, err
	}
	defer db.Close() //nolint:errcheck // it is read-only
	records = Records{}
	return records, db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(schema.Key.Name()).ForEach(func(revision, entry []byte) error {
			if !bytes.Contains(entry[:min(len(entry), 32)], []byte(Prefix)) { // an entry begins with its key
				return ctx.Err()
			}
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(entry, &kv); err != nil || !bytes.HasPrefix(kv.Key, []byte(Prefix)) {
				return err
			}
			if records[string(kv.Key)] = kv.Value; mvcc.IsTombstone(revision) {
				delete(records, string(kv.Key))
			}
			return nil
		})
	})
}
