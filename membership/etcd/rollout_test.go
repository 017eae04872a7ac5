package etcd_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

func testRollout(t *testing.T, cl *clientv3.Client) {
	ctx, now := patient(t), time.Now().UTC().Truncate(time.Second)
	in := membership.Inputs{Now: now, View: membership.View{Hosts: []membership.Host{{Name: "h1"}, {Name: "h2"}}}}
	ask := func(work rollout.Work, by string) rollout.Rollout {
		return rollout.New(in, rollout.Rollout{Work: work, By: by, For: fitness.Duration(time.Hour)})
	}
	if r, err := etcd.LoadRollout(ctx, cl); r != nil || err != nil {
		t.Fatalf("%+v, %v", r, err)
	}
	// Many ask in the same moment.
	var begun atomic.Int32
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			_, err := etcd.BeginRollout(ctx, cl, nil, ask(rollout.RebootHost, "anna"), etcd.LogEntry{At: now, By: "anna", What: "rollout reboot"})
			if err == nil {
				begun.Add(1)
			} else if !errors.As(err, new(*etcd.RolloutRunsError)) {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if begun.Load() != 1 {
		t.Errorf("%d rollouts begin at once", begun.Load())
	}
	change := func(do func(r *rollout.Rollout)) {
		t.Helper()
		err := etcd.ChangeRollout(ctx, cl, nil, func(r *rollout.Rollout) (*rollout.Rollout, error) { do(r); return r, nil })
		if err != nil {
			t.Fatal(err)
		}
	}
	change(func(r *rollout.Rollout) {
		r.State, r.Why, r.Ended = rollout.Stopped, "h2 is away", now
		r.Hosts[0].State = rollout.HostDone
	})
	// The same command continues a rollout that stopped. Another one takes its place.
	if r, err := etcd.BeginRollout(ctx, cl, nil, ask(rollout.RebootHost, "ben")); err != nil ||
		r.By != "ben" || r.State != rollout.Running || r.Hosts[0].State != rollout.HostDone {
		t.Errorf("continued: %+v, %v", r, err)
	}
	change(func(r *rollout.Rollout) { r.State, r.Ended = rollout.Stopped, now.AddDate(0, 0, -2) })
	if r, err := etcd.BeginRollout(ctx, cl, nil, ask(rollout.RebootHost, "ben")); err != nil || r.Hosts[0].State != rollout.HostWaits {
		t.Errorf("after two days it begins anew: %+v, %v", r, err)
	}
	// Version 0.2.0 stores a finished defragmentation as a restart.
	change(func(r *rollout.Rollout) { r.Work, r.State = rollout.RestartEtcd, rollout.Done })
	stored, err := cl.Get(ctx, "/suffrage/rollout")
	if err == nil {
		_, err = cl.Put(ctx, "/suffrage/rollout", `{"defrag":true,`+string(stored.Kvs[0].Value[1:]))
	}
	if err != nil {
		t.Fatal(err)
	}
	if r, err := etcd.LoadRollout(ctx, cl); err != nil || r.Work != rollout.Defragment {
		t.Errorf("a finished defragmentation: %+v, %v", r, err)
	}
	change(func(r *rollout.Rollout) { r.Work, r.State = rollout.RebootHost, rollout.Running })
	change(func(r *rollout.Rollout) { r.State, r.Ended = rollout.Stopped, now })
	if _, err := etcd.BeginRollout(ctx, cl, nil, ask(rollout.RunProgram, "ben")); err == nil {
		t.Error("a program without a name is taken")
	}
	if r, err := etcd.BeginRollout(ctx, cl, nil, ask(rollout.RestartEtcd, "ben")); err == nil {
		t.Errorf("without a voter there is nothing to restart: %+v", r)
	}
	change(func(r *rollout.Rollout) { r.State = rollout.Done })
	if r, err := etcd.BeginRollout(ctx, cl, nil, ask(rollout.RebootHost, "carl")); err != nil || r.Hosts[0].State != rollout.HostWaits {
		t.Errorf("after the end it begins anew: %+v, %v", r, err)
	}
	if _, err := cl.Delete(ctx, "/suffrage/rollout"); err != nil {
		t.Error(err)
	}
}
