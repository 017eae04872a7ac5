package action

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

const (
	// handOverTimeout is how long a host that is about to stop tries to have another voter lead, on a LAN.
	handOverTimeout = 2 * time.Second
	// handOverTrips are a look at the fleet on new connections, and the move.
	handOverTrips = rtt.Connect + 2*rtt.Quorum + rtt.Request
)

// HandOverLeader moves the leader away from this host, if it leads, before its etcd stops. An etcd that
// is stopped hands over by itself, but to any voter, also to a distant one.
func HandOverLeader(ctx context.Context, path string, log *slog.Logger) {
	ctx, cancel := rtt.WithTimeout(context.WithoutCancel(ctx), handOverTimeout, handOverTrips)
	defer cancel()
	switch m, err := handOverLeader(ctx, path); {
	case err != nil:
		log.Warn("the leader stays until etcd hands over by itself", "err", err)
	case m != nil:
		log.Info("this host is about to stop, so another voter leads now", "from", m.From, "to", m.To, "why", m.Why)
	}
}

// handOverLeader returns nil if there was nothing to do. It reads side by side, because systemd-logind
// waits only 5 s before the host sleeps.
func handOverLeader(ctx context.Context, path string) (*membership.LeaderMove, error) {
	f, err := fleet.Open(path, nil)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if etcd.Follows(ctx, f.Settings.Etcd, f.Settings.Host, fleet.HostOf(f.Roster())) {
		return nil, nil
	}
	f.Settings.Controller.HostTimeout = min(f.Settings.Controller.HostTimeout, fitness.Duration(handOverTimeout/2)) // a silent agent must not take it all
	ctx, stop := f.Preload(ctx)
	defer stop()
	readState := fleet.Begin(func() (fleet.State, error) { return f.State(ctx) })
	prepare := fleet.Begin(func() (func(to string) error, error) {
		return etcd.NewChanger(f.Settings.Etcd, f.Settings.Member.ElectionTimeout.Std()).PrepareMoveLeader(ctx)
	})
	p, err := etcd.LoadPolicy(ctx, f.KV)
	if err != nil {
		return nil, fmt.Errorf("cannot read the mode from etcd: %w", err)
	}
	if m := view.NewMode(f, p); m.Paused || m.Mode == membership.DryRun {
		return nil, nil
	}
	l, err := readState()
	if err != nil {
		return nil, err
	}
	m := membership.LeaveTo(l.Inputs, f.Settings.Host)
	if m == nil {
		if v := l.Inputs.View; v.Role(f.Settings.Host) == "leader" && len(v.Voters()) > 1 {
			return nil, fmt.Errorf("no other voter may lead; to see their state and marks, run %s", advice.Run("suffrage status"))
		}
		return nil, nil
	}
	move, err := prepare()
	if err != nil {
		return nil, err
	}
	return m, move(m.Member)
}
