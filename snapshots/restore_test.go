package snapshots

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"suffrage/internal/datastore/member/membertest"
)

func countAlarms(t *testing.T, path string) (n int) {
	t.Helper()
	db, err := bolt.Open(path, 0o600, &bolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.View(func(tx *bolt.Tx) error { n = tx.Bucket(schema.Alarm.Name()).Stats().KeyN; return nil }); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestRestoreClearsAlarms(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1})
	m := c.Members[0]
	raise := &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: 7, Alarm: etcdserverpb.AlarmType_NOSPACE}
	if _, err := etcdserverpb.NewMaintenanceClient(client(t, c, m).ActiveConnection()).Alarm(t.Context(), raise); err != nil {
		t.Fatal(err)
	}
	saved, err := Save(t.Context(), source(t, c, m), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "etcd")
	if _, err := Restore(t.Context(), saved.Path, RestoreOptions{Dir: dir, Name: "h1", Cluster: map[string]string{"h1": "http://127.0.0.1:2380"}}); err != nil {
		t.Fatal(err)
	}
	if before, after := countAlarms(t, saved.Path), countAlarms(t, filepath.Join(dir, "member", "snap", "db")); before != 1 || after != 0 {
		t.Errorf("the snapshot has %d alarms and the new datastore %d, want 1 and 0", before, after)
	}
}

func TestFileChangesAfterItWasVerified(t *testing.T) {
	first, dir := oldSnapshot(t), t.TempDir()
	var other bytes.Buffer // it has 3 more keys
	must(Unpack(t.Context(), oldDatastoreFile, &other, dir))
	flipped := slices.Clone(first)
	flipped[20000] ^= 1
	for name, tt := range map[string]struct {
		then    []byte
		keys    int64
		wantErr error
	}{
		"unchanged":                  {then: first, keys: 42},
		"packed":                     {then: gzipped(t, first), keys: 42},
		"another snapshot":           {then: other.Bytes(), keys: 45},
		"a changed byte":             {then: flipped, wantErr: ErrBad},
		"a changed byte, packed":     {then: gzipped(t, flipped), wantErr: ErrBad},
		"another with the first sum": {then: append(bare(other.Bytes()), first[len(first)-sha256.Size:]...), wantErr: ErrBad},
		"cut off":                    {then: first[:len(first)-1], wantErr: ErrBad},
	} {
		t.Run(name, func(t *testing.T) {
			o := restoreOptions(t)
			o.Verified = must(PlanRestore(t.Context(), write(t, dir, "x", first), o))
			path := write(t, dir, "x", tt.then)
			if facts, err := Reverify(t.Context(), path, o.Verified); !errors.Is(err, tt.wantErr) || facts.Keys != tt.keys {
				t.Errorf("Reverify finds %d keys, %v", facts.Keys, err)
			}
			made, err := Restore(t.Context(), path, o)
			if !errors.Is(err, tt.wantErr) || made.From.Keys != tt.keys {
				t.Errorf("Restore finds %d keys, %v", made.From.Keys, err)
			}
			if left := ls(t, filepath.Dir(o.Dir)); err != nil && (len(left) > 0 || strings.Contains(err.Error(), workPrefix)) {
				t.Errorf("%v: it left %v", err, left)
			}
		})
	}
}

func TestFileIsReplacedJustBeforeItIsCopied(t *testing.T) {
	o, dir := restoreOptions(t), t.TempDir()
	facts := must(Verify(t.Context(), oldSnapshotFile))
	path := write(t, dir, "x", hashed(append(bare(oldSnapshot(t)), make([]byte, 4096)...)))
	if err := o.buildFromVerified(t.Context(), path, o.Dir, facts); err == nil || !strings.Contains(err.Error(), "was replaced") {
		t.Errorf("got %v", err)
	}
}

func TestOnlyWholeFactsSaveAPass(t *testing.T) {
	path := write(t, t.TempDir(), "x", oldSnapshot(t))
	marked := must(Verify(t.Context(), path))
	marked.Keys = 1000
	var stored Facts
	check(t, json.Unmarshal(must(json.Marshal(marked)), &stored))
	for want, earlier := range map[int64]Facts{1000: marked, 42: stored} {
		o := restoreOptions(t)
		o.Verified = earlier
		again, made := must(Reverify(t.Context(), path, earlier)), must(Restore(t.Context(), path, o))
		if again.Keys != want || made.From.Keys != want {
			t.Errorf("Reverify finds %d keys and Restore %d, want %d", again.Keys, made.From.Keys, want)
		}
	}
}
