package daemon

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/version"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/membership/rollout"
)

// askEvery is the time between two looks of a controller that does not stand for
// election.
const askEvery = 5 * time.Second

// errStandby ends the controller of a former K3s server. It still reaches etcd, so it could win the
// election. But with a standby's token it could not take the Lease, and would keep out the controllers that can.
var errStandby = errors.New("this host is a standby: a server's controller has to lead")

// candidacy is when a controller stands for election: once the API server that it asks
// accepts it, or where nobody else stands. The election is in etcd, which answers where
// that API server does not, and a leader that gives way (control.ErrAway) to a
// controller that reaches none either would be given way to in turn, without end.
// On a standby it never stands.
type candidacy struct {
	isStandby func(ctx context.Context) bool
	answers   func(ctx context.Context) error // nil: there is no API server to ask
	leads     func(ctx context.Context) error // etcd.ErrNoLeader where nobody stands
	log       *slog.Logger
}

func newCandidacy(f *fleet.Client, log *slog.Logger) candidacy {
	bounded := func(ask func(ctx context.Context) error) func(ctx context.Context) error {
		return func(ctx context.Context) error {
			ctx, cancel := f.Limit(ctx)
			defer cancel()
			return ask(ctx)
		}
	}
	c := candidacy{log: log, leads: bounded(func(ctx context.Context) error {
		_, err := etcd.Leader(ctx, f.KV)
		return err
	})}
	if f.Nodes != nil {
		c.isStandby = func(ctx context.Context) bool { return f.ReadOnly() || hasLostVote(ctx, f) }
		c.answers = bounded(func(ctx context.Context) error { return f.Nodes.Answers(ctx, f.Settings.Host) })
	}
	return c
}

// hasLostVote reports whether this host is a former server that still has a server's token. It gets a
// standby's only after minutes, and its owner may switch it off before. An outgoing host is fenced before
// its swap ends, and its controller may finish that swap.
func hasLostVote(ctx context.Context, f *fleet.Client) bool {
	cfg, err := f.Settings.Kubernetes.Server()
	if err != nil || host.Fenced(f.Settings.Data) == nil {
		return false
	}
	if claims := apiserver.ClaimsOf(cfg.BearerToken); claims.Account != apiserver.ServerAccount || !claims.Bound {
		return false // such a token stays, so the owner may rely on this controller
	}
	open, err := f.OpenOperation(ctx)
	return err == nil && open == nil
}

// wait returns once the controller is to stand, or with the context's error.
func (c candidacy) wait(ctx context.Context) error {
	for said := false; c.answers != nil; {
		err := errStandby
		if !c.isStandby(ctx) {
			if err = c.answers(ctx); !apiserver.Unusable(err) || errors.Is(c.leads(ctx), etcd.ErrNoLeader) {
				return ctx.Err()
			}
		}
		if !said {
			c.log.Warn("not standing for election", "err", err)
			said = true
		}
		if !poll.Sleep(ctx, askEvery) {
			return ctx.Err()
		}
	}
	return nil
}

// watch ends a controller that stands or leads, once its host is a standby.
func (c candidacy) watch(ctx context.Context) error {
	for c.answers != nil && poll.Sleep(ctx, askEvery) {
		if c.isStandby(ctx) {
			return errStandby
		}
	}
	return nil
}

// reportCandidacy is told whether this controller takes part in the election. It logs each new
// reason why not, and leaves it for /readyz and the metrics.
func reportCandidacy(ctx context.Context, f *fleet.Client, loop *control.Loop, log *slog.Logger) func(error) {
	return func(err error) {
		if err == nil {
			if loop.Blocked.Swap(nil) != nil {
				log.Info("this controller takes part in the election again")
			}
			return
		}
		alarm := "other"
		switch {
		case errors.Is(err, rpctypes.ErrNoSpace):
			alarm = "NOSPACE"
		case errors.Is(err, rpctypes.ErrCorrupt):
			alarm = "CORRUPT"
		}
		what, next := f.Settings.Etcd.Why(ctx, err)
		old := loop.Blocked.Swap(&control.Blocked{Alarm: alarm, What: what})
		if old == nil || old.What != what {
			log.Warn("this controller cannot take part in the election, and tries again", "err", what, "next", next)
		}
	}
}

// limitMode keeps a later edit of a config file from raising the fleet's mode. It tries until that is stored, or the context ends.
func limitMode(ctx context.Context, f *fleet.Client, l etcd.Leadership, log *slog.Logger) {
	configured := f.Settings.Controller.Mode
	for hasWarned := false; ; hasWarned = true {
		call, cancel := f.Limit(ctx)
		isIgnored, err := etcd.LimitMode(call, f.KV, l, configured, time.Now().UTC())
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case err == nil && isIgnored:
			log.Warn("controller.mode is ignored, because a config file cannot raise a running fleet's mode",
				"next", advice.Sudo("suffrage mode %s", configured).String())
			return
		case err == nil:
			return
		case !hasWarned:
			log.Warn("the fleet's mode is not recorded yet", "err", err)
		}
		if !poll.Sleep(ctx, askEvery) {
			return
		}
	}
}

func watchesDryRun(in membership.Inputs) bool {
	return in.Policy.Mode == membership.DryRun && in.View.Error == ""
}

// dryRunTimer adds up the time between rounds in dry-run, for each version that runs.
type dryRunTimer struct {
	own    string        // this controller's version: other versions of Suffrage decide nothing
	maxGap time.Duration // a longer time between two rounds means that the controller slept or hung

	last    time.Time // of the previous round, if that was in dry-run
	unsaved map[string]time.Duration
}

// count takes one round, and returns the times that are due to be saved, or nil.
func (t *dryRunTimer) count(in membership.Inputs) (due map[string]time.Duration) {
	if !watchesDryRun(in) {
		t.last = time.Time{}
		return nil
	}
	gap := in.Now.Sub(t.last)
	if t.last = in.Now; gap <= 0 || gap > t.maxGap {
		return nil
	}
	if t.unsaved == nil {
		t.unsaved = map[string]time.Duration{}
	}
	own := "suffrage " + t.own
	for _, name := range append(view.RunningVersions(in.View, "etcd", membership.K3s), own) {
		t.unsaved[name] += gap
	}
	if t.unsaved[own] >= view.DryRunSaveInterval {
		due, t.unsaved = t.unsaved, nil
	}
	return due
}

// recordDryRun returns what the leading controller calls in each round. It records that this version
// decides in dry-run here, and for how long.
func recordDryRun(ctx context.Context, f *fleet.Client, l etcd.Leadership, group *errgroup.Group, log *slog.Logger) func(membership.Inputs) {
	background := func(write func(context.Context)) {
		group.Go(func() error {
			ctx, cancel := f.Limit(ctx)
			defer cancel()
			write(ctx)
			return nil
		})
	}
	var noted atomic.Bool
	timer := dryRunTimer{own: version.This().String(), maxGap: 2 * (f.Settings.Controller.Round.Std() + f.CallTimeout())}
	return func(in membership.Inputs) {
		if watchesDryRun(in) && !noted.Swap(true) { // if the write fails, the next round tries again
			background(func(ctx context.Context) { noted.Store(etcd.AddDryRun(ctx, f.KV, l, timer.own) == nil) })
		}
		if due := timer.count(in); due != nil {
			background(func(ctx context.Context) {
				// No retry: a write that timed out may have happened, and the time must not count twice.
				if err := etcd.AddDryRunTimes(ctx, f.KV, l, due, in.Now); err != nil {
					log.Warn("time in dry-run not recorded", "err", err)
				}
			})
		}
	}
}

// newRollouts carries out rollouts while this controller leads.
func newRollouts(ctx context.Context, f *fleet.Client, l etcd.Leadership, loop *control.Loop, log *slog.Logger) *control.Rollouts {
	dueDefrag := watchFragmentation(log)
	maintainer := f.Maintainer(func(text string) { log.Info("rollout", "step", text) })
	return &control.Rollouts{
		Maintainer: maintainer,
		Workloads: func(r rollout.Rollout) control.Workloads {
			return f.Workloads(fleet.DrainOptions{Disabled: r.NoDrain, DeleteEmptyDirData: r.DeleteEmptyDirData, Timeout: max(f.Settings.Kubernetes.DrainTimeout.Std(), r.For.Std()/2)})
		},
		Store: etcd.Rollouts{KV: f.KV, Leads: l},
		Ran:   f.Agents.Ran,
		Reload: func(ctx context.Context, host, downtime string) error {
			ctx, cancel := context.WithTimeout(ctx, 2*f.CallTimeout())
			defer cancel()
			return f.Agents.Reload(ctx, host, downtime)
		},
		Defragment: f.Defragment,
		Publish:    loop.Rollout.Store,
		Due: func(last *rollout.Rollout) *rollout.Rollout {
			s := loop.Last()
			if s == nil {
				return nil
			}
			due := func(in membership.Inputs) *rollout.Rollout {
				return cmp.Or(dueRollout(f.Settings.Maintenance, in, last, fleet.DefaultDrain(f.Settings)), dueDefrag(in, last))
			}
			if f.Nodes == nil {
				return due(s.Inputs)
			}
			return confirmDue(ctx, due, s.Inputs, maintainer.Look)
		},
		Round: f.Settings.Controller.Round.Std(),
		Idle:  max(f.Settings.Controller.Round.Std(), 5*time.Second),
		Log:   log,
	}
}

// confirmDue returns a rollout only if it is also due in a new look at the fleet, because a round takes its Nodes from a watch.
func confirmDue(ctx context.Context, due func(membership.Inputs) *rollout.Rollout, round membership.Inputs,
	look func(context.Context) (membership.Inputs, error),
) *rollout.Rollout {
	if due(round) == nil {
		return nil
	}

	fresh, err := look(ctx)
	if err != nil || fresh.View.Error != "" {
		return nil // the next round reports that, and this is asked again
	}
	return due(fresh)
}

// watchFragmentation returns rollout.DueDefrag. In the other modes it logs what mode active would do, at most
// once a day.
func watchFragmentation(log *slog.Logger) func(membership.Inputs, *rollout.Rollout) *rollout.Rollout {
	var said time.Time
	return func(in membership.Inputs, last *rollout.Rollout) *rollout.Rollout {
		if in.Policy.Mode == membership.Active {
			return rollout.DueDefrag(in, last)
		}
		in.Policy.Mode = membership.Active
		if r := rollout.DueDefrag(in, last); r != nil && in.Now.Sub(said) >= 24*time.Hour {
			log.Info("mode active would defragment etcd", "why", r.Reason)
			said = in.Now
		}
		return nil
	}
}

// dueRollout is the rollout that the window begins, or nil. Each window begins one. A host may say that it needs a
// reboot also after it, and must not reboot all the time. The owner may still want to continue another rollout.
// A defragmentation does not count, because it could fail every day.
func dueRollout(m settings.Maintenance, in membership.Inputs, last *rollout.Rollout, pods fleet.DrainOptions) *rollout.Rollout {
	until, open := m.Open(in.Now)
	if !open || !in.MayRunUnattended() || !membership.RebootsWanted(in) ||
		last != nil && (last.Until.Equal(until) || last.GoesOn(in.Now) && last.Work != rollout.Defragment) {
		return nil
	}
	r := rollout.New(in, rollout.Rollout{
		NoDrain: pods.Disabled, DeleteEmptyDirData: pods.DeleteEmptyDirData,
		Work: rollout.RebootHost, WhenRequired: true, By: "maintenance.window", Until: until,
		For: fitness.Duration(15 * time.Minute), Soak: fitness.Duration(time.Minute),
	})
	return &r
}
