package etcd_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

func testSpells(t *testing.T, cl *clientv3.Client, deposed, leads etcd.Leadership) {
	const key = "/suffrage/spells"
	ctx, at := patient(t), time.Date(2100, 3, 1, 0, 0, 0, 0, time.UTC) // after the other tests' requests
	want := []control.Spell{{Host: "h7", Kind: control.InMaintenance, From: at, To: at.Add(time.Minute)}, {Host: "h2", Kind: control.NodeNotReady, From: at}}
	if err := etcd.SaveSpells(ctx, cl, deposed, want); !errors.Is(err, etcd.ErrLost) {
		t.Errorf("the deposed one wrote: %v", err)
	}
	for n, value := range []string{`[{"ho`, `[{"host":"h7","kind":"maintenance","from":"2100-03-01T00:00:00Z","novel":1}]`} {
		if _, err := cl.Put(ctx, key, value); err != nil {
			t.Fatal(err)
		}
		if got, err := etcd.LoadSpells(ctx, cl); err != nil || len(got) != n {
			t.Errorf("%s: read %v, %v", value, got, err)
		}
		if err := etcd.SaveSpells(ctx, cl, leads, want); err != nil {
			t.Fatal(err)
		}
		if got, err := etcd.LoadSpells(ctx, cl); err != nil || !slices.Equal(got, want) {
			t.Errorf("read %v, %v; want %v", got, err, want)
		}
	}
	if g, err := cl.Get(ctx, key); err != nil || !strings.Contains(string(g.Kvs[0].Value), `"novel":1`) {
		t.Errorf("the unknown field is lost: %v, %v", g, err)
	}

	d := membership.Downtime{Host: "h7", By: "anna", Since: at, Until: at.Add(time.Hour)}
	_, err := cl.Delete(ctx, "/suffrage/hosts/downtime")
	up := etcd.LogEntry{At: want[0].To, By: "anna"}
	if err := errors.Join(err, etcd.TakeDown(ctx, cl, nil, d), etcd.EndDowntime(ctx, cl, d, up)); err != nil {
		t.Fatal(err)
	}
	if got, err := etcd.EndedMaintenance(ctx, cl); err != nil || !slices.Contains(got, want[0]) {
		t.Errorf("ended maintenance %v, %v; want %v", got, err, want[0])
	}
}

func testRecoveryIsRecorded(t *testing.T, cl *clientv3.Client, leads etcd.Leadership) {
	ctx, at := patient(t), time.Unix(1000, 0).UTC()
	others := []control.Spell{{Host: "h2", Kind: control.NodeNotReady, From: at}}
	want := others
	for _, step := range []struct {
		voters             string
		accepted, recovery bool
	}{
		{voters: "a b c"}, {voters: "a b d"}, {voters: "a b"}, {voters: "a"}, {voters: "a b c"},
		{voters: "b", recovery: true},
		{voters: "b e f"},
		{voters: "b g h", recovery: true}, // the others have joined before a controller looked
		{voters: "x", accepted: true, recovery: true},
	} {
		at = at.Add(time.Minute)
		var err error
		if voters := strings.Fields(step.voters); step.accepted {
			err = etcd.Accept(ctx, cl, "c2", voters, at)
		} else {
			err = etcd.SaveRecord(ctx, cl, leads, etcd.Record{ClusterID: "c1", Members: voters, Since: at})
		}
		if err := errors.Join(err, etcd.SaveSpells(ctx, cl, leads, others)); err != nil {
			t.Fatal(err)
		}
		if step.recovery {
			want = []control.Spell{others[0], {Kind: "recovery", From: at, To: at}}
		}
		if got, err := etcd.LoadSpells(ctx, cl); err != nil || !slices.Equal(got, want) {
			t.Errorf("%+v: the spells are %v, %v; want %v", step, got, err, want)
		}
	}
}
