package backupcost

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
)

// compactions is how often the history is compacted while the database grows. Each compaction keeps the history since the
// one before it, as the API server's does.
const compactions = 10

// writeSnapshot fills etcd's own store with a cluster until it has this size, and saves it as etcd sends a snapshot.
func writeSnapshot(path string, size int64) (err error) {
	config := backend.DefaultBackendConfig(zap.NewNop())
	config.Path, config.UnsafeNoFsync, config.BatchInterval = path+".store", true, time.Hour
	be := backend.New(config)
	tx := be.BatchTx()
	tx.LockOutsideApply()
	for _, bucket := range schema.AllBuckets {
		tx.UnsafeCreateBucket(bucket)
	}
	schema.UnsafeSetStorageVersion(tx, &version.V3_6)
	tx.Unlock()
	store := mvcc.NewStore(zap.NewNop(), be, &lease.FakeLessor{}, mvcc.StoreConfig{})
	defer func() { err = errors.Join(err, store.Close(), be.Close(), os.Remove(config.Path)) }()

	c := newCluster(rand.NewChaCha8([32]byte{}), func(key string, value []byte) {
		if value == nil {
			store.DeleteRange([]byte(key), nil)
		} else {
			store.Put([]byte(key), value, lease.NoLease)
		}
	})
	for i := range int64(compactions) {
		before := store.Rev()
		for be.Size() < size*(i+1)/compactions {
			c.addApplication()
			be.ForceCommit()
		}
		done, err := store.Compact(traceutil.Get(context.Background()), before)
		if err != nil {
			return err
		}
		<-done
	}
	return save(be, path)
}

func save(be backend.Backend, path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	snapshot, hash := be.Snapshot(), sha256.New()
	if _, err = snapshot.WriteTo(io.MultiWriter(f, hash)); err == nil {
		_, err = f.Write(hash.Sum(nil))
	}
	return errors.Join(err, snapshot.Close(), f.Sync(), f.Close())
}
