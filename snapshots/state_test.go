package snapshots

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
)

// One etcd goes through all states. In each, its snapshot is drilled and restored. Its first database
// together with its whole log has to give the same data as that snapshot.
func TestEveryStateOfEtcd(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	m, ctx := c.Members[0], t.Context()
	cl, src := client(t, c, m), source(t, c, m)
	alarm := func(action pb.AlarmRequest_AlarmAction, kind pb.AlarmType) {
		must(pb.NewMaintenanceClient(cl.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: action, MemberID: 7, Alarm: kind}))
	}
	var datastore string
	for _, tt := range []struct {
		name  string
		reach func()
		alarm pb.AlarmType
	}{
		{name: "never written", reach: func() {}},
		{name: "history, transaction, lease", reach: func() { history(t, cl) }},
		{name: "revoked lease", reach: func() { must(cl.Revoke(ctx, must(cl.Leases(ctx)).Leases[0].ID)) }},
		{name: "learner", reach: func() { must(cl.MemberAddAsLearner(ctx, []string{c.Another().Config.AdvertisePeer})) }},
		{name: "full", alarm: pb.AlarmType_NOSPACE, reach: func() {
			alarm(pb.AlarmRequest_ACTIVATE, pb.AlarmType_NOSPACE)
			if _, err := cl.Put(ctx, "refused", "but in the log"); err == nil {
				t.Error("etcd took a write")
			}
		}},
		{name: "no keys, all compacted", alarm: pb.AlarmType_NOSPACE, reach: func() {
			must(cl.Compact(ctx, must(cl.Delete(ctx, "", clientv3.WithPrefix())).Header.Revision, clientv3.WithCompactPhysical()))
		}},
		{name: "corrupt", alarm: pb.AlarmType_CORRUPT, reach: func() { alarm(pb.AlarmRequest_ACTIVATE, pb.AlarmType_CORRUPT) }},
	} {
		tt.reach()
		saved := must(Save(ctx, src, t.TempDir(), nil))
		if datastore == "" {
			datastore = files{"member/snap/db": bare(must(os.ReadFile(saved.Path)))}.folder(t)
			check(t, os.Symlink(filepath.Join(m.Config.DataDir, "member", "wal"), filepath.Join(datastore, "member", "wal")))
		}
		t.Run(tt.name, func(t *testing.T) {
			if warned := strings.Contains(strings.Join(saved.Warnings(), ""), "CORRUPT"); saved.Alarm != tt.alarm || warned != (tt.alarm == pb.AlarmType_CORRUPT) {
				t.Errorf("its alarm is %v, its warnings are %q", saved.Alarm, saved.Warnings())
			}
			must(Drill(ctx, saved.Path, scratchCommand(t)))
			replayed, want := must(Verify(ctx, datastore)), saved.Content
			if replayed.Revision != want.Revision || replayed.Keys != want.Keys || replayed.HashKV != want.HashKV || replayed.Alarm != want.Alarm {
				t.Errorf("the log gives %+v, and etcd has %+v", replayed, want)
			}
			o := restoreOptions(t)
			revision := must(Restore(ctx, saved.Path, o)).Revision
			// A datastore that was restored is a backup too.
			if again := must(Drill(ctx, o.Dir, scratchCommand(t))).Snapshot; again.Revision != revision || again.Keys != want.Keys || again.Alarm != pb.AlarmType_NONE {
				t.Errorf("the restored datastore has %+v", again)
			}
		})
	}
}

func TestAuthentication(t *testing.T) {
	path, o := write(t, t.TempDir(), "x", oldSnapshot(t)), restoreOptions(t)
	facts := must(Restore(t.Context(), path, o)).From
	if restored := must(Verify(t.Context(), o.Dir)); !facts.Auth || !restored.Auth {
		t.Errorf("it is on in the snapshot: %t; after a restore: %t", facts.Auth, restored.Auth)
	}
	for _, keep := range []bool{true, false} {
		err := Unblock(t.Context(), path, facts, keep)
		after, err2 := verify(t.Context(), path)
		if err := errors.Join(err, err2); err != nil || after.Auth != keep || after.HashKV != facts.HashKV {
			t.Errorf("keep %t: %+v, %v", keep, after, err)
		}
	}
}
