package offline

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
	coordination "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// RaiseRevision changes a snapshot of the caller's own as `etcdutl snapshot restore --bump-revision --mark-compacted`
// would. K3s's restore does not do that. After an error the file is worthless.
func RaiseRevision(snapshot string, to int64) error {
	f, err := os.OpenFile(snapshot, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err == nil {
		err = errors.Join(f.Truncate(size-sha256.Size), markRevision(snapshot, to))
	}
	hash := sha256.New()
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err == nil {
		_, err = io.Copy(hash, f)
	}
	if err == nil {
		_, err = f.Write(hash.Sum(nil))
	}
	if err := errors.Join(err, f.Sync()); err != nil {
		return fmt.Errorf("raise the revision in %s: %w", snapshot, err)
	}
	return nil
}

// markRevision writes an empty entry at a revision, and has etcd compact the history up to there.
func markRevision(database string, revision int64) error {
	db, err := bbolt.Open(database, 0o600, &bbolt.Options{Timeout: time.Second})
	if err != nil {
		return err
	}
	key := mvcc.RevToBytes(mvcc.Revision{Main: revision}, mvcc.NewRevBytes())
	err = db.Update(func(tx *bbolt.Tx) error {
		return errors.Join(tx.Bucket(schema.Key.Name()).Put(key, []byte{}), tx.Bucket(schema.Meta.Name()).Put(schema.ScheduledCompactKeyName, key))
	})
	return errors.Join(err, db.Close())
}

// LastWrite returns the time of the newest write that has one, in a snapshot or a stopped database. It is zero if
// there is none, or if the file cannot be read.
//
// etcd stores no times, and each start changes those of its files. But Kubernetes renews Leases every few seconds, and
// Suffrage's controller notes a comparison of the data every ten minutes.
func LastWrite(database string) (at time.Time) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverAsError(new(error))
	db, err := bbolt.Open(database, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return at
	}
	defer db.Close()
	_ = db.View(func(tx *bbolt.Tx) error { // it returns no error
		c := tx.Bucket(schema.Key.Name()).Cursor()
		for revision, entry := c.Last(); revision != nil && at.IsZero(); revision, entry = c.Prev() {
			var kv mvccpb.KeyValue
			if proto.Unmarshal(entry, &kv) == nil {
				at = timeOfWrite(kv.Key, kv.Value)
			}
		}
		return nil
	})
	return at
}

// timeOfWrite returns the time that a writer has put into its value, or zero.
func timeOfWrite(key, value []byte) time.Time {
	var comparison struct{ At time.Time }
	if string(key) == "/suffrage/data" && json.Unmarshal(value, &comparison) == nil {
		return comparison.At
	}
	var object runtime.Unknown
	var lease coordination.Lease
	encoded, isKubernetes := bytes.CutPrefix(value, []byte("k8s\x00"))
	if isKubernetes && object.Unmarshal(encoded) == nil && object.Kind == "Lease" && lease.Unmarshal(object.Raw) == nil && lease.Spec.RenewTime != nil {
		return lease.Spec.RenewTime.Time
	}
	return time.Time{}
}
