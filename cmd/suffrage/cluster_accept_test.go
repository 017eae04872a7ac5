package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

// The datastore is restored twice in the way of K3s. The first restore changes the cluster ID, and
// the second keeps it.
func TestRestoreStartsNoWork(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	ctx, c := t.Context(), membertest.New(t, membertest.Options{Size: 1})
	p := plainEtcd{t, c, filepath.Join(t.TempDir(), "s.yaml")}
	p.set("  timeout: 20s\nmember:\n  election_timeout: 5s\n")
	f, err := fleet.Open(p.settings, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	observe := func(ctx context.Context) (v membership.View) {
		etcd.NewObserver(f.Settings.Etcd, etcd.Options{HostOf: c.HostOf}).Observe(ctx).Fill(&v)
		return v
	}
	accepted := func(v membership.View, l *etcd.Leadership) bool {
		check(f.NewGatherer(l).Book.Membership(ctx, &v))
		return v.RecordedClusterID == v.ClusterID
	}
	controllerRound := func() {
		done := errors.New("done")
		err := etcd.Lead(ctx, f.KV, etcd.Candidate{Host: "h1", Instance: "a"}, time.Minute, func(ctx context.Context, l etcd.Leadership) error {
			accepted(observe(ctx), &l)
			return done
		})
		if !errors.Is(err, done) {
			t.Fatal(err)
		}
	}
	write := func(n int) {
		for range n {
			_, err := f.KV.Put(ctx, "/app", "x")
			check(err)
		}
	}
	controllerRound()
	for _, keepsID := range []bool{false, true} {
		old, now := observe(ctx), time.Now().UTC()
		write(100)
		controllerRound()
		if !accepted(old, nil) {
			t.Fatal("an old view counts as a restore")
		}
		_, err := etcd.BeginRollout(ctx, f.KV, nil, rollout.Rollout{ID: "r", Work: rollout.RunProgram, Program: "upgrade", By: "anna",
			Begun: now, For: fitness.Duration(time.Hour), State: rollout.Running, Hosts: []rollout.Host{{Host: "h1"}}})
		down := membership.Downtime{Host: "h1", By: "r", Task: "run upgrade", Since: now, Until: now.Add(time.Hour)}
		check(errors.Join(err, etcd.TakeDown(ctx, f.KV, nil, down), etcd.PutRequest(ctx, f.KV, membership.Request{Target: 3, By: "anna", At: now})))
		if task, err := fleet.DowntimeTask(ctx, f.Settings, down.ID()); err != nil || task != down.Task {
			t.Fatalf("the agent's task before the restore: %q, %v", task, err)
		}

		check(restoreLikeK3s(c.Members[0], t.TempDir()))
		v := observe(ctx)
		if (v.ClusterID == old.ClusterID) != keepsID || accepted(v, nil) {
			t.Fatalf("cluster %s became %s; accepted: %t", old.ClusterID, v.ClusterID, accepted(v, nil))
		}
		controllerRound()
		write(150)
		if task, err := fleet.DowntimeTask(ctx, f.Settings, down.ID()); err == nil || accepted(observe(ctx), nil) {
			t.Fatalf("the restore is forgotten when the log has grown; the agent's task: %q, %v", task, err)
		}

		p.is(exitOK, "to repeat it: suffrage target 3", "cluster", "accept", v.ClusterID)
		r, err := etcd.LoadRollout(ctx, f.KV)
		check(err)
		q, err := etcd.LoadRequest(ctx, f.KV)
		check(err)
		task, err := fleet.DowntimeTask(ctx, f.Settings, down.ID())
		check(err)
		if r.State != rollout.Stopped || q != nil || task != "" || !accepted(observe(ctx), nil) {
			t.Errorf("after accept: rollout %s, request %v, task %q", r.State, q, task)
		}
	}
}

// restoreLikeK3s restores the member's own database without a token or a higher revision.
func restoreLikeK3s(m *membertest.Member, dir string) error {
	m.Signal(syscall.SIGTERM)
	_, err := m.Wait()
	old := filepath.Join(dir, "old")
	if err := errors.Join(err, os.Rename(m.Config.DataDir, old)); err != nil {
		return err
	}
	err = snapshot.NewV3(zap.NewNop()).Restore(snapshot.RestoreConfig{SnapshotPath: filepath.Join(old, "member", "snap", "db"), SkipHashCheck: true,
		Name: m.Name, OutputDataDir: m.Config.DataDir, PeerURLs: []string{m.Config.AdvertisePeer}, InitialCluster: m.Name + "=" + m.Config.AdvertisePeer})
	if err == nil {
		m.Start(false, false)
		m.WaitServing()
	}
	return err
}
