package main

import (
	"context"
	"log/slog"
	"time"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// awayTime is how long a host that is about to stop tries to have another voter lead.
const awayTime = 2 * time.Second

// leadAway moves the leader away from this host, if it leads, before its etcd stops. An etcd that
// is stopped hands over by itself, but to any voter, also to a distant one.
func leadAway(ctx context.Context, path string, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), awayTime)
	defer cancel()
	f, err := fleet.Open(path, nil)
	if err != nil {
		log.Warn("the leader stays until etcd hands over by itself", "err", err)
		return
	}
	defer f.Close()
	p, err := etcd.LoadPolicy(ctx, f.KV)
	if m := view.NewMode(f, p); err != nil || m.Paused || m.Mode == membership.DryRun {
		return // without a quorum nobody leads
	}
	f.Settings.Controller.HostTimeout = min(f.Settings.Controller.HostTimeout, fitness.Duration(awayTime/2)) // a silent agent must not take it all
	l, err := f.State(ctx)
	m := membership.LeaveTo(l.Inputs, f.Settings.Host)
	if err == nil && m == nil {
		return
	}
	if err == nil {
		err = etcd.NewChanger(f.Settings.Etcd, f.Settings.Member.ElectionTimeout.Std()).MoveLeader(ctx, m.Member)
	}
	if err != nil {
		log.Warn("the leader stays until etcd hands over by itself", "err", err)
		return
	}
	log.Info("this host is about to stop, so another voter leads now", "from", m.From, "to", m.To, "why", m.Why)
}
