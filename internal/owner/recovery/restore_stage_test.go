package recovery

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/owner/unfinished"
	"suffrage/snapshots"
)

// blockDatastore gives a stopped datastore an alarm of another member, and turns its authentication on. It
// returns the database's file.
func blockDatastore(t *testing.T, datastore string) string {
	file := filepath.Join(datastore, "member", "snap", "db")
	db, err1 := bbolt.Open(file, 0o600, nil)
	alarm, err2 := proto.Marshal(&pb.AlarmMember{MemberID: 7, Alarm: pb.AlarmType_CORRUPT})
	must(t, err1, err2, db.Update(func(tx *bbolt.Tx) error {
		alarms, err1 := tx.CreateBucketIfNotExists([]byte("alarm"))
		auth, err2 := tx.CreateBucketIfNotExists([]byte("auth"))
		must(t, err1, err2, alarms.Put(alarm, nil), auth.Put([]byte("authEnabled"), []byte{1}))
		return nil
	}), db.Close())
	return file
}

// K3s clears only the alarms of its own member, so that of a lost one would block all writes.
func TestRestoreFromOwnDropsAlarms(t *testing.T) {
	f := newLostFleet(t, "etcd")
	f.h2.Close()
	r := f.restorer(f.newSurvivor(), founding.Own)
	blockDatastore(t, r.s.Member.DataDir)
	if err := r.restore(t.Context(), "copy", new([]string)); !errors.Is(err, errKilled) {
		t.Fatal(err)
	}
	if got, err := snapshots.Verify(t.Context(), r.snapshotFile()); err != nil || got.Alarm != pb.AlarmType_NONE || !got.Auth {
		t.Errorf("staged as %+v, %v; want no alarm, and authentication still on", got, err)
	}
}

// The staged snapshot is what K3s gets. K3s needs a checksum, reads no log, and keeps the alarms of others.
func TestRestoreStagesAnyBackup(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	f, datastore := newLostFleet(t, "etcd"), filepath.Join(t.TempDir(), "etcd")
	must(t, member.Create(datastore, "h1", f.members, "old"))
	file := blockDatastore(t, datastore)

	// As another backup job does it: compressed, and then encrypted.
	out, err1 := os.Create(filepath.Join(t.TempDir(), "db.gz.age"))
	recipient, err2 := age.ParseX25519Recipient(f.key.Recipients()[0])
	data, err3 := os.ReadFile(file)
	must(t, err1, err2, err3)
	encrypted, err := age.Encrypt(out, recipient)
	must(t, err)
	packed := gzip.NewWriter(encrypted)
	_, err = packed.Write(data)
	must(t, err, packed.Close(), encrypted.Close(), out.Close())

	withLog := filepath.Join(t.TempDir(), "etcd")
	must(t, member.Create(withLog, "h1", f.members, "old"))
	membertest.PutInLog(t, withLog, "last", "write")

	restorerOf := func(from string) *restorer {
		r := f.restorer(f.newHost(""), from)
		must(t, os.MkdirAll(unfinished.RestoreDir(r.s), 0o700))
		return r
	}
	if _, err := restorerOf(withLog).planRestore(t.Context()); err == nil || !strings.Contains(err.Error(), "etcd answers on h2") {
		t.Errorf("while an old member runs: %v", err)
	}
	f.h2.Close()
	for from, want := range map[string]struct {
		keys int64
		says string
	}{file: {0, "CORRUPT"}, out.Name(): {0, "authentication is turned off"}, withLog: {1, "no checksum"}} {
		r := restorerOf(from)
		preview, err := r.planRestore(t.Context())
		must(t, err)
		if phrase := r.confirmationPhrase(); phrase != "restore on h1; etcd is dead on h2,h3; no checksum" || !strings.Contains(preview, want.says) {
			t.Errorf("%s: confirm %q after\n%s", from, phrase, preview)
		}
		if got, err := snapshots.Verify(t.Context(), r.snapshotFile()); err != nil || got.NoChecksum || got.Auth || got.Alarm != pb.AlarmType_NONE || got.Keys != want.keys {
			t.Errorf("%s is staged as %+v, %v", from, got, err)
		}
	}
}

func TestRestoreFromBareSnapshot(t *testing.T) {
	f := newLostFleet(t, "etcd")
	f.h2.Close()
	bare, _ := filepath.Glob(filepath.Join(filepath.Dir(f.bundle), "*.db"))
	var archive bytes.Buffer // as K3s compresses it
	zipper := zip.NewWriter(&archive)
	data, err1 := os.ReadFile(bare[0])
	entry, err2 := zipper.Create("etcd-snapshot-h1-1766577600")
	must(t, err1, err2)
	_, err := entry.Write(data)
	must(t, err, zipper.Close(), os.WriteFile(bare[0]+".zip", archive.Bytes(), 0o600))
	must(t, f.restorer(f.newHost(""), bare[0]+".zip").restore(t.Context(), "", new([]string)))
	r := f.restorer(f.newHost(""), bare[0])
	r.Key, r.Voters = nil, 5
	must(t, r.restore(t.Context(), "", new([]string)))
	here, err1 := r.s.Standing()
	list, err2 := r.s.HostList().LoadList()
	must(t, err1, err2)
	if quota := f.restorer(r.Config, "").s.Member.Quota; quota != 3<<30 {
		t.Errorf("etcd would start with a quota of %d", quota)
	}
	if !here.Datastore || list.Voters != 1 || r.state.Voters != 5 || strings.Join(r.state.Gone, ",") != "h2,h3" {
		t.Errorf("%+v with %d voters, without %v", here, list.Voters, r.state.Gone)
	}
}
