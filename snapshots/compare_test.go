package snapshots

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/rules/agreement"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestJudgeData(t *testing.T) {
	stored := func(revision int64, hashes ...string) *membership.Data {
		d := &membership.Data{Revision: revision}
		for i, hash := range hashes {
			d.Hashes = append(d.Hashes, membership.MemberHash{Member: string(rune('a' + i)), Hash: hash})
		}
		return d
	}
	earlier := func(member string, doubts ...Doubt) (files []File) {
		for i, doubt := range doubts {
			files = append(files, File{Revision: int64(10 + i), record: saveRecord{Member: member, Doubt: doubt}})
		}
		return files
	}
	for _, c := range []struct {
		why     string
		now     agreement.Verdict
		stored  *membership.Data
		earlier []File
		alarm   pb.AlarmType
		want    Doubt
	}{
		{why: "nothing is known"},
		{why: "it differs", now: agreement.Differs, stored: stored(5, "x", "x", "x"), want: DataDiffer},
		{why: "it agrees again", now: agreement.Agrees, stored: stored(5, "y", "x", "x"), earlier: earlier("a", DataDiffer)},
		{why: "the controller has outvoted it", stored: stored(5, "y", "x", "x"), want: DataDiffer},
		{why: "the controller has outvoted another", stored: stored(5, "x", "y", "x")},
		{why: "the controller has found no majority", stored: stored(5, "x", "y", "z"), want: DataDiffer},
		{why: "the controller has not compared yet", stored: stored(0)},
		{why: "the alarm is raised", alarm: pb.AlarmType_CORRUPT, stored: stored(5, "x", "x", "x"), want: DataDiffer},
		{why: "the alarm is about another voter", alarm: pb.AlarmType_CORRUPT, now: agreement.Agrees},
		{why: "the database is full", alarm: pb.AlarmType_NOSPACE},
		{why: "its last snapshot differed", earlier: earlier("a", "", DataDiffer), want: DataDiffer},
		{why: "it agreed only before that", earlier: earlier("a", DataDiffer), stored: stored(10, "x", "x", "x"), want: DataDiffer},
		{why: "it has agreed since", earlier: earlier("a", DataDiffer), stored: stored(11, "x", "x", "x")},
		{why: "an older snapshot differed", earlier: earlier("a", DataDiffer, "")},
		{why: "its host has a new member", earlier: earlier("old", DataDiffer)},
	} {
		s := Saved{Member: "a", Facts: Facts{Content: Content{Alarm: c.alarm}}}
		if got := judgeData(s, c.now, c.stored, c.earlier); got != c.want {
			t.Errorf("%s: the doubt is %q, want %q", c.why, got, c.want)
		}
	}
}

func TestCompareWithRunningVoters(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	c := membertest.New(t, membertest.Options{Size: 3})
	m, ctx := c.Members[0], t.Context()
	cl, cfg := client(t, c, m), reach(c, m)
	cfg.Endpoints, cfg.Timeout = c.Endpoints(), fitness.Duration(10*time.Second)
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	change := func() (revision int64) {
		for i := range 6 {
			_, putErr := cl.Put(ctx, fmt.Sprint("key", i%4), fmt.Sprint("value", i))
			r, err := cl.Delete(ctx, fmt.Sprint("key", i%3))
			check(putErr, err)
			revision = r.Header.Revision
		}
		return revision
	}
	compact := func(revision int64) {
		_, err := cl.Compact(ctx, revision)
		check(err)
		for _, other := range c.Members { // a linearizable read waits until it is applied there
			_, err := client(t, c, other).Get(ctx, "key0")
			check(err)
		}
	}
	save := func() (Source, Saved) {
		ob := etcd.NewObserver(cfg, etcd.Options{HostOf: c.HostOf, ReadOnly: true}).Observe(ctx)
		src, err := SourceOf(ob, cfg, m.Name)
		check(err)
		s, err := Save(ctx, src, t.TempDir(), nil)
		check(err)
		return src, s
	}
	want := func(why string, src Source, s Saved, want agreement.Verdict) {
		t.Helper()
		if got := compareNow(ctx, src, snapshotData(ctx, s, s.Path)); got != want || s.Doubt != "" {
			t.Errorf("%s: got %d with the doubt %q, want %d", why, got, s.Doubt, want)
		}
	}

	middle := change()
	change()
	src, s := save()
	last := change()
	want("they have written since", src, s, agreement.Agrees)
	compact(middle)
	want("they have compacted since", src, s, agreement.Agrees)
	compact(last)
	want("they have compacted its revision", src, s, agreement.NotCompared)

	fill(t, cl, etcd.SmallDatabase>>16+16) // more than one page may have
	lease, err := cl.Grant(ctx, 600)
	check(err)
	_, err = cl.Put(ctx, "leased", "value", clientv3.WithLease(lease.ID))
	check(err)
	middle = change()
	src, s = save()
	change()
	compact(middle)
	want("the database is big, and no agent can be asked", src, s, agreement.NotCompared)
	src.HashKeys = func(ctx context.Context, host string, revision int64) (string, error) {
		other, err := SourceOf(src.Cluster, cfg, host)
		check(err)
		return etcd.HashKeys(ctx, other.Etcd, revision)
	}
	want("the database is big", src, s, agreement.Agrees)
	compact(change())
	want("the database is big, and they have compacted its revision", src, s, agreement.NotCompared)

	outvoted := membership.Data{Revision: s.Revision, Hashes: []membership.MemberHash{
		{Member: src.Member, Hash: "x"}, {Member: "b", Hash: "y"}, {Member: "c", Hash: "y"},
	}}
	data, err := json.Marshal(outvoted)
	_, putErr := cl.Put(ctx, "/suffrage/data", string(data))
	check(err, putErr)
	if _, s = save(); s.Doubt != DataDiffer {
		t.Errorf("after the controller has found damage, the doubt is %q", s.Doubt)
	}
}
