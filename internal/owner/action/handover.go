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
	// handOverTimeout is how long a server that is about to stop tries to have another voter lead, on a LAN.
	handOverTimeout = 2 * time.Second
	// handOverTrips are a look at the fleet on new connections, and the move.
	handOverTrips = rtt.Connect + 2*rtt.Quorum + rtt.Request
)

// HandOverLeader moves the leader away from this host, if it leads, before its etcd stops. An etcd that
// is stopped hands over by itself, but to any voter, also to a distant one.
func HandOverLeader(ctx context.Context, path string, log *slog.Logger) {
	HandOverLeaderWithin(ctx, path, handOverTimeout, log)
}

// HandOverLeaderWithin is HandOverLeader for a caller that may have more time, as systemd-logind gives it before a
// sleep. Slow links add to that time, because a host still runs for a while after logind has stopped waiting.
func HandOverLeaderWithin(ctx context.Context, path string, timeout time.Duration, log *slog.Logger) {
	timeout = max(timeout, handOverTimeout)
	ctx, cancel := rtt.WithTimeout(context.WithoutCancel(ctx), timeout, handOverTrips)
	defer cancel()

	switch m, err := handOverLeader(ctx, path, timeout); {
	case err != nil:
		log.Warn("the leader stays until etcd hands over by itself", "err", err)
	case m != nil:
		log.Info("this host is about to stop, so another voter leads now", "from", m.From, "to", m.To, "why", m.Why)
	}
}

// handOverLeader returns nil if there was nothing to do. It reads side by side, because systemd-logind
// waits only 5 s before the host sleeps.
func handOverLeader(ctx context.Context, path string, timeout time.Duration) (*membership.LeaderMove, error) {
	holdUntil := time.Now().Add(timeout * 3 / 4) // the move itself needs the rest
	f, err := fleet.Open(path, nil)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if etcd.Follows(ctx, f.Settings.Etcd, f.Settings.Host, fleet.HostOf(f.Roster())) {
		return nil, nil
	}

	// On a slow host each request needs its share of the time. But a silent agent must not take it all.
	share, half := fitness.Duration(timeout/3), fitness.Duration(timeout/2)
	f.Settings.Etcd.Timeout = max(f.Settings.Etcd.Timeout, share)
	f.Settings.Controller.HostTimeout = min(max(f.Settings.Controller.HostTimeout, share), half)

	ctx, stop := f.Preload(ctx)
	defer stop()
	readState := fleet.Begin(func() (fleet.State, error) { return f.State(ctx) })
	prepare := fleet.Begin(func() (func(to string) (string, error), error) { return f.Changer(0, holdUntil).PrepareMoveLeader(ctx) })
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
		return nil, whyNobodyTakesOver(l.Inputs.View, f.Settings.Host)
	}
	move, err := prepare()
	if err != nil {
		return nil, err
	}
	unheld, err := move(m.Member)
	if unheld != "" {
		m.Why += "; " + unheld
	}
	return m, err
}

// whyNobodyTakesOver explains a hand-over without a target. It returns nil if the host has nothing to hand over.
func whyNobodyTakesOver(v membership.View, host string) error {
	role, status := v.Role(host), advice.Run("suffrage status")
	switch {
	case role == "standby" || role == "learner":
		return nil
	case v.Error != "":
		return fmt.Errorf("cannot read etcd's members: %s", v.Error)
	case v.Leader() == "":
		return fmt.Errorf("the voters name no common leader; to see their state, run %s", status)
	case role == "leader" && len(v.Voters()) > 1:
		return fmt.Errorf("no other voter may lead; to see their state and marks, run %s", status)
	}
	return nil
}
