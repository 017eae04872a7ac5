package founding

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

func TestResetFromOwnKeepsWritesInTheLog(t *testing.T) {
	f, own := resetting(t)
	membertest.PutInLog(t, own, "last", "write")
	if err := os.Rename(own, f.Datastore); err != nil {
		t.Fatal(err)
	}
	f.Look.Standing = func(context.Context, string) (host.Standing, error) { return host.Standing{}, nil }
	o := ResetOptions{From: Own}
	p, err := f.PlanReset(t.Context(), o)
	if err == nil {
		p, err = f.Reset(t.Context(), p, o, func(string) {})
	}
	if err != nil {
		t.Fatal(err)
	}
	if p.Snapshot.Keys != 1 {
		t.Errorf("the new cluster has %d keys, want the one from the log", p.Snapshot.Keys)
	}
}

// With the alarm of an old member, the new cluster would refuse every write.
func TestResetFromOwnDropsOldAlarms(t *testing.T) {
	f, own := resetting(t)
	storeAlarm(t, own, &pb.AlarmMember{MemberID: 7, Alarm: pb.AlarmType_NOSPACE})
	if err := os.Rename(own, f.Datastore); err != nil {
		t.Fatal(err)
	}
	f.Places = nil
	o := ResetOptions{From: Own}
	p, err := f.PlanReset(t.Context(), o)
	if err == nil {
		p, err = f.Reset(t.Context(), p, o, func(string) {})
	}
	if err != nil {
		t.Fatal(err)
	}
	for datastore, want := range map[string]pb.AlarmType{p.AsideAs: pb.AlarmType_NOSPACE, f.Datastore: pb.AlarmType_NONE} {
		if got, err := snapshots.Verify(t.Context(), datastore); err != nil || got.Alarm != want {
			t.Errorf("%s has alarm %v (%v), want %v", datastore, got.Alarm, err, want)
		}
	}
}

// storeAlarm writes an alarm into the database of a stopped member.
func storeAlarm(t *testing.T, datastore string, alarm *pb.AlarmMember) {
	t.Helper()
	key, err := proto.Marshal(alarm)
	if err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(filepath.Join(datastore, "member", "snap", "db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		alarms, err := tx.CreateBucketIfNotExists([]byte("alarm"))
		if err != nil {
			return err
		}
		return alarms.Put(key, nil)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestResetFromAFolderNeedsItsConfirmation(t *testing.T) {
	f, old := resetting(t)
	membertest.PutInLog(t, old, "last", "write")
	f.Look.Standing = func(context.Context, string) (host.Standing, error) { return host.Standing{}, nil }
	o := ResetOptions{From: old}
	p, err := f.PlanReset(t.Context(), o)
	if err == nil {
		p, err = f.Reset(t.Context(), p, o, func(string) {})
	}
	if err != nil || p.Confirm != "reset to h1; no checksum" || p.Snapshot.Keys != 1 {
		t.Fatalf("%+v, %v", p, err)
	}
	for _, from := range []string{f.Data, f.Datastore, f.Datastore + "/member/snap/db"} { // the reset would move it away
		if _, err := f.PlanReset(t.Context(), ResetOptions{From: from, Aside: true}); !errors.Is(err, ErrNoSource) {
			t.Errorf("from %s: %v", from, err)
		}
	}
}
