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
)

func testRollout(t *testing.T, cl *clientv3.Client) {
	ctx, now := patient(t), time.Now().UTC().Truncate(time.Second)
	in := membership.Inputs{Now: now, View: membership.View{Hosts: []membership.Host{{Name: "h1"}, {Name: "h2"}}}}
	ask := func(work membership.Work, by string) membership.Rollout {
		return membership.NewRollout(in, membership.Rollout{Work: work, By: by, For: fitness.Duration(time.Hour)})
	}
	if r, err := etcd.LoadRollout(ctx, cl); r != nil || err != nil {
		t.Fatalf("%+v, %v", r, err)
	}
	// Many ask in the same moment.
	var begun atomic.Int32
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			_, err := etcd.BeginRollout(ctx, cl, nil, ask(membership.RebootHost, "anna"), etcd.Word{At: now, By: "anna", What: "rollout reboot"})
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
	change := func(do func(r *membership.Rollout)) {
		t.Helper()
		err := etcd.ChangeRollout(ctx, cl, nil, func(r *membership.Rollout) (*membership.Rollout, error) { do(r); return r, nil })
		if err != nil {
			t.Fatal(err)
		}
	}
	change(func(r *membership.Rollout) {
		r.State, r.Why, r.Ended = membership.RolloutStopped, "h2 is away", now
		r.Hosts[0].State = membership.HostDone
	})
	// The same command continues a rollout that stopped. Another one takes its place.
	if r, err := etcd.BeginRollout(ctx, cl, nil, ask(membership.RebootHost, "ben")); err != nil || r.By != "ben" || r.State != membership.RolloutRuns || r.Hosts[0].State != membership.HostDone {
		t.Errorf("continued: %+v, %v", r, err)
	}
	change(func(r *membership.Rollout) { r.State, r.Ended = membership.RolloutStopped, now.AddDate(0, 0, -2) })
	if r, err := etcd.BeginRollout(ctx, cl, nil, ask(membership.RebootHost, "ben")); err != nil || r.Hosts[0].State != membership.HostWaits {
		t.Errorf("after two days it begins anew: %+v, %v", r, err)
	}
	// Version 0.2.0 stores a finished defragmentation as a restart.
	change(func(r *membership.Rollout) { r.Work, r.State = membership.RestartEtcd, membership.RolloutDone })
	stored, err := cl.Get(ctx, "/suffrage/rollout")
	if err == nil {
		_, err = cl.Put(ctx, "/suffrage/rollout", `{"defrag":true,`+string(stored.Kvs[0].Value[1:]))
	}
	if err != nil {
		t.Fatal(err)
	}
	if r, err := etcd.LoadRollout(ctx, cl); err != nil || r.Work != membership.Defragment {
		t.Errorf("a finished defragmentation: %+v, %v", r, err)
	}
	change(func(r *membership.Rollout) { r.Work, r.State = membership.RebootHost, membership.RolloutRuns })
	change(func(r *membership.Rollout) { r.State, r.Ended = membership.RolloutStopped, now })
	if _, err := etcd.BeginRollout(ctx, cl, nil, ask(membership.RunProgram, "ben")); err == nil {
		t.Error("a program without a name is taken")
	}
	if r, err := etcd.BeginRollout(ctx, cl, nil, ask(membership.RestartEtcd, "ben")); err == nil {
		t.Errorf("without a voter there is nothing to restart: %+v", r)
	}
	change(func(r *membership.Rollout) { r.State = membership.RolloutDone })
	if r, err := etcd.BeginRollout(ctx, cl, nil, ask(membership.RebootHost, "carl")); err != nil || r.Hosts[0].State != membership.HostWaits {
		t.Errorf("after the end it begins anew: %+v, %v", r, err)
	}
	if _, err := cl.Delete(ctx, "/suffrage/rollout"); err != nil {
		t.Error(err)
	}
}
