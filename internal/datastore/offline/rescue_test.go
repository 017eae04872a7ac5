package offline

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

func TestRescueKeepsTheLogAndTheVersion(t *testing.T) {
	dir, out := killedMember(t), t.TempDir()
	be := backend.NewDefaultBackend(newSilentLogger(), filepath.Join(dir, "member", "snap", "db"))
	tx := be.BatchTx()
	tx.LockOutsideApply()
	schema.UnsafeSetStorageVersion(tx, &version.V3_6)
	tx.Unlock()
	if err := be.Close(); err != nil {
		t.Fatal(err)
	}
	saved := must(Rescue(t.Context(), dir, "h1", out, func(warning string) { t.Error(warning) }))
	if saved.StorageVersion != "3.6.0" {
		t.Errorf("the schema is %q, which etcd 3.6 refuses", saved.StorageVersion)
	}
	if got := read(t, saved.Path)["last"]; string(got.GetValue()) != "write" {
		t.Errorf("the last write is %v", got)
	}
	if left := must(filepath.Glob(filepath.Join(out, "*.copy"))); len(left) > 0 {
		t.Errorf("it left %v", left)
	}
}

// etcd's --force-new-cluster can destroy such a member (etcd-io/etcd#22685). A reset starts no etcd on it.
func TestRescueOfADatabaseAheadOfItsLog(t *testing.T) {
	dir := killedMember(t)
	db := filepath.Join(dir, "member", "snap", "db")
	if err := os.WriteFile(db, readAppliedDatabase(t, dir), 0o600); err != nil {
		t.Fatal(err)
	}
	be := backend.NewDefaultBackend(newSilentLogger(), db)
	tx := be.BatchTx()
	tx.LockOutsideApply()
	schema.UnsafeUpdateConsistentIndexForce(tx, 1000, 9)
	tx.Unlock()
	if err := be.Close(); err != nil {
		t.Fatal(err)
	}
	readAll := func() (all []byte) {
		for _, file := range append(must(filepath.Glob(filepath.Join(walDir(dir), "*.wal"))), db) {
			all = fmt.Appendf(all, "%x", sha256.Sum256(must(os.ReadFile(file))))
		}
		return all
	}
	before := readAll()

	saved := must(Rescue(t.Context(), dir, "h1", t.TempDir(), func(warning string) { t.Error(warning) }))
	if got := read(t, saved.Path)["last"]; string(got.GetValue()) != "write" {
		t.Errorf("the last write is %v", got)
	}
	if !bytes.Equal(before, readAll()) {
		t.Error("the member's own files have changed")
	}

	// Merge restores the snapshot, and forces a new cluster on the result, as K3s's restore does.
	restored := filepath.Join(t.TempDir(), "restored.db")
	if err := Merge(t.Context(), saved.Path, &pb.RangeResponse{}, restored); err != nil {
		t.Fatal(err)
	}
	if got := read(t, restored)["last"]; string(got.GetValue()) != "write" {
		t.Errorf("after a restore the last write is %v", got)
	}
}

// readAppliedDatabase returns a member's database with all that its log has.
func readAppliedDatabase(t *testing.T, dir string) []byte {
	snapshot := must(os.ReadFile(must(Rescue(t.Context(), dir, "h1", t.TempDir(), func(warning string) { t.Error(warning) })).Path))
	return snapshot[:len(snapshot)-sha256.Size]
}

func TestRescueIgnoresCopiesOfTheDatabase(t *testing.T) {
	dir := killedMember(t)
	db := must(os.ReadFile(filepath.Join(dir, "member", "snap", "db")))
	if err := os.WriteFile(filepath.Join(dir, "member", "snap", "db_old"), db, 0o600); err != nil {
		t.Fatal(err)
	}
	saved := must(Rescue(t.Context(), dir, "h1", t.TempDir(), func(warning string) { t.Error(warning) }))
	if got := read(t, saved.Path)["last"]; string(got.GetValue()) != "write" {
		t.Errorf("the last write is %v", got)
	}
}

func TestRescueDoesNotReadAHugeLog(t *testing.T) {
	dir, warning := killedMember(t), ""
	if err := os.Truncate(must(filepath.Glob(filepath.Join(walDir(dir), "*.wal")))[0], 3<<30); err != nil {
		t.Fatal(err)
	}
	if _, err := Rescue(t.Context(), dir, "h1", t.TempDir(), func(w string) { warning = w }); err != nil || !strings.Contains(warning, "are read") {
		t.Errorf("%v; the warning is %q", err, warning)
	}
}

func TestRescueWarnsOfADamagedLog(t *testing.T) {
	dir, warning := killedMember(t), ""
	for _, file := range must(filepath.Glob(filepath.Join(walDir(dir), "*.wal"))) {
		if err := os.WriteFile(file, []byte("\x04\x00\x00\x00\x00\x00\x00\x00junk and more junk"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Rescue(t.Context(), dir, "h1", t.TempDir(), func(w string) { warning = w }); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(warning, "last writes may be missing") {
		t.Errorf("the warning is %q", warning)
	}
}

// The last write is still there in these cases, so the owner gets the chance to save it.
func TestRescueStopsUnlessTheLogIsDamaged(t *testing.T) {
	for name, pattern := range map[string]string{"the log's disk is not mounted": "wal/*.wal", "the replay refuses a link": "snap/db"} {
		dir, elsewhere := killedMember(t), filepath.Join(t.TempDir(), "file")
		file := must(filepath.Glob(filepath.Join(dir, "member", pattern)))[0]
		if err := errors.Join(os.Rename(file, elsewhere), os.Symlink(elsewhere, file)); err != nil {
			t.Fatal(err)
		}
		if filepath.Ext(file) == ".wal" {
			if err := os.Remove(elsewhere); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := Rescue(t.Context(), dir, "h1", t.TempDir(), func(w string) { t.Errorf("%s: %s", name, w) }); err == nil {
			t.Errorf("%s: it saved a snapshot", name)
		}
	}
}
