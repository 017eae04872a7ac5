package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"suffrage/internal/fleet"
	"suffrage/internal/version"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// dryRunSaveInterval is how much watched time a controller collects for one write to etcd. A
// controller that stops loses at most this much.
const dryRunSaveInterval = 10 * time.Minute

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
	for _, name := range append(runningVersions(in.View, "etcd", membership.K3s), own) {
		t.unsaved[name] += gap
	}
	if t.unsaved[own] >= dryRunSaveInterval {
		due, t.unsaved = t.unsaved, nil
	}
	return due
}

// runningVersions lists each version of these programs that runs in the fleet, as "etcd 3.6.10".
func runningVersions(v membership.View, programs ...string) (out []string) {
	for _, program := range programs {
		for i, h := range v.Hosts {
			one := membership.View{Hosts: v.Hosts[i : i+1], Members: v.Members} // spares a search for the host
			running := membership.Upgrade{What: program}.On(one, h.Name)
			if name := program + " " + running; running != "" && !slices.Contains(out, name) {
				out = append(out, name)
			}
		}
	}
	return out
}

// printDryRunTimes says how long the fleet has run each of its present versions in dry-run.
func printDryRunTimes(w io.Writer, v membership.View, watched map[string]time.Duration) {
	var rows [][]string
	for _, name := range runningVersions(v, "suffrage", "etcd", membership.K3s) {
		text := "none recorded"
		switch d := watched[name]; {
		case d >= 48*time.Hour:
			text = fmt.Sprintf("%d days", d/(24*time.Hour))
		case d >= time.Hour:
			text = took(d.Seconds())
		case d > 0:
			text = lasts(d)
		}
		rows = append(rows, []string{"  " + name, text})
	}
	fmt.Fprintf(w, "Time in dry-run with the present versions (recorded every %s):\n", lasts(dryRunSaveInterval))
	table(w, rows)
}
