package main

import (
	"errors"
	"log/slog"
	"strconv"
	"time"

	"suffrage/fitness"
	"suffrage/internal/config"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// MaintenanceSettings let Suffrage reboot hosts by itself. It is off by default.
type MaintenanceSettings struct {
	// Window is the time of the week, in UTC, in which hosts may reboot: "Sun 03:00-05:00". The
	// hosts need agent.reboot. In dry-run the controller only reports what it would do.
	Window string `yaml:"window"`
	// Reboot is when-required: only hosts that need a reboot after an update get one.
	Reboot string `yaml:"reboot"`
}

const whenRequired = "when-required"

func (m MaintenanceSettings) validate(flavour string) error {
	var errs []error
	if m.Window != "" && flavour == external { // no agent there saves the snapshot that comes first
		errs = append(errs, config.Problem{Key: "window", Found: strconv.Quote(m.Window), Allowed: "nothing with flavour external; use suffrage rollout reboot"})
	}
	if _, err := membership.ParseWindow(m.Window); m.Window != "" && err != nil {
		errs = append(errs, config.Problem{Key: "window", Found: strconv.Quote(m.Window), Allowed: `a time of the week in UTC, such as "Sun 03:00-05:00"`})
	}
	if m.Reboot != "" && m.Reboot != whenRequired || (m.Reboot == "") != (m.Window == "") {
		errs = append(errs, config.Problem{Key: "reboot", Found: strconv.Quote(m.Reboot), Allowed: whenRequired + " with a window, nothing without one"})
	}
	return errors.Join(errs...)
}

// rollouts carries out rollouts while this controller leads.
func (f *fleet) rollouts(l etcd.Leadership, loop *control.Loop, log *slog.Logger) *control.Rollouts {
	return &control.Rollouts{
		Maintainer: f.maintainer(func(text string) { log.Info("rollout", "step", text) }),
		Workloads: func(r membership.Rollout) control.Workloads {
			return f.workloads(draining{off: r.NoDrain, deleteEmptyDirData: r.DeleteEmptyDirData, timeout: max(drainTime, r.For.Std()/2)})
		},
		Store:   etcd.Rollouts{KV: f.client, Leads: l},
		Ran:     f.agents.Ran,
		Publish: loop.Rollout.Store,
		Due: func(last *membership.Rollout) *membership.Rollout {
			s := loop.Last()
			if s == nil {
				return nil
			}
			return f.Maintenance.due(s.Inputs, last, f.draining())
		},
		Round: f.Controller.Round.Std(),
		Idle:  max(f.Controller.Round.Std(), 5*time.Second),
		Log:   log,
	}
}

// due is the rollout that the window begins, or nil. Each window begins one. A host may say that it needs a
// reboot also after it, and must not reboot all the time. The owner may still want to continue another rollout.
func (m MaintenanceSettings) due(in membership.Inputs, last *membership.Rollout, pods draining) *membership.Rollout {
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
		NoDrain: pods.off, DeleteEmptyDirData: pods.deleteEmptyDirData,
		Work: membership.RebootHost, WhenRequired: true, By: "maintenance.window", Until: until,
		For: fitness.Duration(15 * time.Minute), Soak: fitness.Duration(time.Minute),
	})
	return &r
}
