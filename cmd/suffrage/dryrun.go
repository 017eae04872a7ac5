package main

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"suffrage/internal/fleet"
	"suffrage/internal/version"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// noteDryRun returns what the leading controller calls in each round. It records that this version
// decides in dry-run here, and for how long.
func noteDryRun(ctx context.Context, f *fleet.Client, l etcd.Leadership, group *errgroup.Group, log *slog.Logger) func(membership.Inputs) {
	background := func(write func(context.Context)) {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, f.CallTimeout())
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
