package main

import (
	"log/slog"
	"time"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// newRollouts carries out rollouts while this controller leads.
func newRollouts(f *fleet.Client, l etcd.Leadership, loop *control.Loop, log *slog.Logger) *control.Rollouts {
	return &control.Rollouts{
		Maintainer: f.Maintainer(func(text string) { log.Info("rollout", "step", text) }),
		Workloads: func(r membership.Rollout) control.Workloads {
			return f.Workloads(fleet.DrainOptions{Disabled: r.NoDrain, DeleteEmptyDirData: r.DeleteEmptyDirData, Timeout: max(fleet.MinDrainTimeout, r.For.Std()/2)})
		},
		Store:   etcd.Rollouts{KV: f.KV, Leads: l},
		Ran:     f.Agents.Ran,
		Publish: loop.Rollout.Store,
		Due: func(last *membership.Rollout) *membership.Rollout {
			s := loop.Last()
			if s == nil {
				return nil
			}
			return dueRollout(f.Settings.Maintenance, s.Inputs, last, fleet.DefaultDrain(f.Settings))
		},
		Round: f.Settings.Controller.Round.Std(),
		Idle:  max(f.Settings.Controller.Round.Std(), 5*time.Second),
		Log:   log,
	}
}

// dueRollout is the rollout that the window begins, or nil. Each window begins one. A host may say that it needs a
// reboot also after it, and must not reboot all the time. The owner may still want to continue another rollout.
func dueRollout(m settings.Maintenance, in membership.Inputs, last *membership.Rollout, pods fleet.DrainOptions) *membership.Rollout {
	w, err := membership.ParseWindow(m.Window)
	if err != nil {
		return nil
	}
	until, open := w.Open(in.Now)
	if !open || membership.OnlyByHand(in) != "" || !membership.RebootsWanted(in) ||
		last != nil && (last.Until.Equal(until) || last.GoesOn(in.Now)) {
		return nil
	}
	r := membership.NewRollout(in, membership.Rollout{
		NoDrain: pods.Disabled, DeleteEmptyDirData: pods.DeleteEmptyDirData,
		Work: membership.RebootHost, WhenRequired: true, By: "maintenance.window", Until: until,
		For: fitness.Duration(15 * time.Minute), Soak: fitness.Duration(time.Minute),
	})
	return &r
}
