package snapshots

import (
	"path/filepath"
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
