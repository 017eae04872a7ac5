package snapshots

import (
	"errors"
	"os"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// snapshotOfVersion writes a snapshot with a valid checksum, as if that version of etcd had saved it. With hasOtherFormat, our
// etcd cannot decode its keys.
func snapshotOfVersion(t *testing.T, version string, hasOtherFormat bool) string {
	path := write(t, t.TempDir(), "etcd.db", bare(oldSnapshot(t)))
	db := must(bolt.Open(path, 0o600, nil))
	check(t, db.Update(func(tx *bolt.Tx) error {
		if keys := tx.Bucket(schema.Key.Name()); hasOtherFormat {
			first, _ := keys.Cursor().First()
			check(t, keys.Put(first, []byte{0xff}))
		}
		return tx.Bucket(schema.Meta.Name()).Put(schema.MetaStorageVersionName, []byte(version))
	}))
	check(t, db.Close())
	must(appendHash(t.Context(), path))
	return path
}

func TestSnapshotOfANewerEtcdIsNotCalledDamaged(t *testing.T) {
	wantNewer := func(what string, err error) {
		t.Helper()
		if err == nil || errors.Is(err, ErrBad) || errors.Is(err, ErrDrill) || !strings.Contains(err.Error(), "it is from etcd 3.99") {
			t.Errorf("%s: %v", what, err)
		}
	}

	readable := snapshotOfVersion(t, "3.99.0", false)
	if warnings := must(Verify(t.Context(), readable)).Warnings(); len(warnings) != 1 || !strings.Contains(warnings[0], "etcd 3.99") {
		t.Errorf("the warnings are %q", warnings)
	}
	_, err := Drill(t.Context(), readable, scratchCommand(t))
	wantNewer("the drill", err)

	unreadable := snapshotOfVersion(t, "3.99.0", true)
	_, err = Verify(t.Context(), unreadable)
	wantNewer("keys in another format", err)
	_, err = Verify(t.Context(), write(t, t.TempDir(), "etcd.zip", zipped(t, files{"etcd.db": must(os.ReadFile(unreadable))})))
	wantNewer("the same, compressed as by K3s", err)
}

func TestDamageIsFoundInEveryVersion(t *testing.T) {
	if _, err := Verify(t.Context(), snapshotOfVersion(t, "3.7.0", true)); !errors.Is(err, ErrBad) {
		t.Errorf("a key that its own version cannot read: %v", err)
	}

	path := snapshotOfVersion(t, "3.99.0", false)
	data := must(os.ReadFile(path))
	data[len(data)/2]++
	check(t, os.WriteFile(path, data, 0o600))
	if _, err := Verify(t.Context(), path); !errors.Is(err, ErrBad) {
		t.Errorf("a changed byte in a newer snapshot: %v", err)
	}
}
