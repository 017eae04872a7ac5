package snapshots

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime/debug"
	"time"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// Content is what is in the database.
type Content struct {
	// Revision is the one that etcd has when it starts from this, at least 1.
	Revision int64 `json:"revision"`
	// CompactRevision is the one up to which history is gone; 0 when none is.
	CompactRevision int64 `json:"compact_revision"`
	// Keys is how many keys exist at Revision, as a count of all keys gives.
	Keys int64 `json:"keys"`
	// HashKV is etcd's own hash over the history, the one that
	// `etcdctl endpoint hashkv --rev REVISION` prints for a running member with
	// the same compact revision.
	HashKV uint32 `json:"hash_kv"`
	// StorageVersion is the schema's, "3.6.0"; etcd 3.5 does not tell.
	StorageVersion string `json:"storage_version,omitempty"`
	// Alarm is the gravest one that a member had raised, and Auth is true if etcd's authentication is on.
	// They are in no JSON, because older hosts read the record of a save strictly.
	Alarm pb.AlarmType `json:"-"`
	Auth  bool         `json:"-"`
	// newest is the newest entry's revision; compaction may have left it behind
	// Revision, and etcdutl counts from it.
	newest int64
}

// every is how many keys are read between two looks at the context.
const every = 4096

// readDatabase opens a database without writing to it, reads every key and
// checks every page.
func readDatabase(ctx context.Context, path string) (c Content, err error) {
	// bbolt trusts its pages, and checks them in a goroutine of its own, where a page that makes no sense ends the
	// process (bbolt 1.5.0, DB.freepages). So it gets only a tree that is sound.
	head, err := checkTree(ctx, path)
	if err != nil {
		return c, err
	}
	var newer error
	err = view(path, func(tx *bolt.Tx) error {
		if head.hasFreelist {
			if err := checkFreelist(tx); err != nil {
				return err
			}
		}

		// The pages are sound. So if a newer etcd wrote them, its format is the likely reason for an error.
		newer = checkVersion(readStorageVersion(tx))
		if c, err = readContent(ctx, tx, 0); err != nil {
			return err
		}
		return c.readState(tx)
	})
	switch {
	case err == nil:
		return c, nil
	case ctx.Err() != nil:
		return c, fmt.Errorf("snapshots: verify: read %s: %w", path, context.Cause(ctx))
	case newer != nil:
		return c, fmt.Errorf("snapshots: %s cannot be read: %w", path, newer)
	}
	return c, bad(path, "%v", err)
}

// ReadStopped reads the database of a member that does not run, without a check of
// every page. The hash is the one that a running member has which has compacted its
// history up to compact; 0 is for what this one has compacted.
func ReadStopped(ctx context.Context, path string, compact int64) (c Content, err error) {
	err = view(path, func(tx *bolt.Tx) error {
		c, err = readContent(ctx, tx, compact)
		return err
	})
	if err != nil {
		return c, fmt.Errorf("snapshots: read %s: %w", path, err)
	}
	return c, nil
}

// view reads a database without writing to it.
func view(path string, read func(*bolt.Tx) error) error {
	return guarded(func() error {
		db, err := bolt.Open(path, 0o600, &bolt.Options{ReadOnly: true, Timeout: time.Second})
		if err != nil {
			return fmt.Errorf("it does not open as a database: %w", err)
		}
		defer db.Close()
		return db.View(read)
	})
}

// value is nil if the bucket or the key is missing.
func value(tx *bolt.Tx, bucket backend.Bucket, key []byte) []byte {
	if b := tx.Bucket(bucket.Name()); b != nil {
		return b.Get(key)
	}
	return nil
}

// isOtherDatabase reports whether a database is intact, and not etcd's.
func isOtherDatabase(ctx context.Context, path string) bool {
	_, err := checkTree(ctx, path)
	return err == nil && errors.Is(view(path, checkBuckets), errNotEtcds)
}

var errNotEtcds = errors.New("it is a database, but not etcd's: the buckets meta and key are missing")

func checkBuckets(tx *bolt.Tx) error {
	if tx.Bucket(schema.Meta.Name()) == nil || tx.Bucket(schema.Key.Name()) == nil {
		return errNotEtcds
	}
	return nil
}

// guarded turns into errors what bbolt and mvcc panic about, and the faults of a
// mapped file that got shorter or whose disk cannot read it.
func guarded(read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("its database cannot be read: %v", r)
		}
	}()
	return read()
}

// checkFreelist has bbolt prove that each page is either free or in use. The channel must be drained.
func checkFreelist(tx *bolt.Tx) error {
	n, first := 0, error(nil)
	for e := range tx.Check() {
		if n++; first == nil {
			first = e
		}
	}
	if n > 0 {
		return fmt.Errorf("its database is inconsistent in %d places, the first: %w", n, first)
	}
	return nil
}

func readContent(ctx context.Context, tx *bolt.Tx, compact int64) (Content, error) {
	c, err := readRevisions(tx, compact)
	if err != nil {
		return c, err
	}
	keys := tx.Bucket(schema.Key.Name())
	live, entries, err := liveKeys(ctx, keys)
	if err != nil {
		return c, err
	}
	c.Keys = int64(len(live))
	if _, ok := live[""]; ok {
		c.Keys-- // the mark of a raised revision; no client can see or make it
	}
	c.HashKV, err = hashKV(ctx, keys, c.CompactRevision, live, entries)
	return c, err
}

// readRevisions returns the part of the content that needs no pass over the history.
func readRevisions(tx *bolt.Tx, compact int64) (Content, error) {
	c := Content{CompactRevision: compact, StorageVersion: readStorageVersion(tx)}
	if err := checkBuckets(tx); err != nil {
		return c, err
	}
	for _, name := range [][]byte{schema.FinishedCompactKeyName, schema.ScheduledCompactKeyName} {
		if v := value(tx, schema.Meta, name); v != nil {
			c.CompactRevision = max(c.CompactRevision, mvcc.BytesToRev(v).Main)
		}
	}
	if last, _ := tx.Bucket(schema.Key.Name()).Cursor().Last(); last != nil {
		c.newest = mvcc.BytesToRev(last).Main
	}
	// As etcd starts (mvcc.store.restore): compaction may have taken the newest
	// entries, so the key bucket alone can be behind.
	c.Revision = max(1, c.newest, c.CompactRevision)
	return c, nil
}

// maxExpectedKeys limits the memory that liveKeys takes in advance. A long history may have only a few keys.
const maxExpectedKeys = 1 << 18

// liveKeys gives each key that exists at the end of history with the position of its value in the history. entries is
// the length of the history.
func liveKeys(ctx context.Context, keys *bolt.Bucket) (live map[string]int, entries int, err error) {
	live = make(map[string]int, min(keys.Stats().KeyN, maxExpectedKeys))
	err = forEachWrite(ctx, keys, func(e historyEntry) {
		if e.isDeleted {
			delete(live, string(e.key))
		} else {
			live[string(e.key)] = entries
		}
		entries++
	})
	return live, entries, err
}

// hashKV is etcd's hash of the key bucket at its newest revision, written a
// second time since etcd has it on an open store only (mvcc/hash.go, kvHasher).
// History up to the compact revision counts only where it is the value of a
// live key: when the rest is really removed is chance.
func hashKV(ctx context.Context, keys *bolt.Bucket, compact int64, live map[string]int, entries int) (uint32, error) {
	isLive := make([]bool, entries)
	for _, position := range live {
		isLive[position] = true
	}

	h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	h.Write(schema.Key.Name())
	n := 0
	err := keys.ForEach(func(k, v []byte) error {
		if n++; n%every == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		rev := mvcc.BytesToRev(k)
		if !isLive[n-1] && rev.Main <= compact && len(live) > 0 {
			return nil
		}
		if rev.Main == compact && mvcc.IsTombstone(k) {
			return nil // some versions of etcd keep it, some do not
		}
		h.Write(k)
		h.Write(v)
		return nil
	})
	return h.Sum32(), err
}
