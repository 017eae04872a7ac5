package daemon

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/fleetlock"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// byUpdater has the fleet's place while a FleetLock client reboots a host. It gives back no other's.
const byUpdater = "fleetlock"

const (
	// updateTime is when a host should be back that updates itself.
	updateTime = 15 * time.Minute
	// healthyTime is how long one request waits until the host is healthy. The client asks again.
	healthyTime = 5 * time.Minute
)

var _ fleetlock.Host = FleetLock{}

// Down begins this host's maintenance, if the fleet can do without it.
func (u FleetLock) Down(ctx context.Context) error {
	tell := func(text string) { u.Log.Info("this host wants to reboot", "progress", text) }
	f, err := fleet.OpenOrDelegate(u.Config, nil)
	if err != nil {
		return err
	}
	defer f.Close()
	if !f.DelegatesMaintenance() {
		return beginUpdate(ctx, f, f.Settings.Host, fleet.DefaultDrain(f.Settings), tell)
	}
	f.Progress = tell
	return delegateUpdate(ctx, f, fleet.CallPreReboot)
}

// delegateUpdate passes a FleetLock request on to the agent of a voter.
func delegateUpdate(ctx context.Context, f *fleet.Client, verb string) error {
	later := false
	err := f.Delegate(ctx, verb, f.Settings.Host, fleet.DefaultDrain(f.Settings), &later)
	if err != nil && later {
		return &fleetlock.Later{Err: err}
	}
	return err
}

// beginUpdate begins the maintenance of a host that updates itself.
func beginUpdate(ctx context.Context, f *fleet.Client, host string, drain fleet.DrainOptions, tell fleet.Progress) error {
	m := f.Maintainer(tell)
	m.Workloads = f.Workloads(drain)
	_, err := m.Down(ctx, membership.Downtime{Host: host, By: byUpdater, Reason: "it updates itself"}, updateTime, nil)
	if err != nil { // it will not reboot now, although an earlier answer may have let it
		reading, cancel := f.Limit(context.WithoutCancel(ctx))
		defer cancel()
		if d, _ := etcd.LoadDowntime(reading, f.KV); d != nil && d.Host == host && d.By == byUpdater {
			err = errors.Join(err, m.Undo(ctx, *d))
		}
	}
	if errors.As(err, new(*control.NeededError)) || errors.As(err, new(*control.PlaceError)) || errors.As(err, new(*kube.DrainError)) {
		return &fleetlock.Later{Err: err}
	}
	return err
}

// Up ends the maintenance that Down began, once the host is healthy.
func (u FleetLock) Up(ctx context.Context) error {
	f, err := fleet.OpenOrDelegate(u.Config, nil)
	if err != nil {
		return err
	}
	defer f.Close()
	if f.DelegatesMaintenance() {
		return delegateUpdate(ctx, f, fleet.CallSteadyState)
	}
	return endUpdate(ctx, f, f.Settings.Host)
}

// endUpdate ends the maintenance that beginUpdate began, once the host is healthy.
func endUpdate(ctx context.Context, f *fleet.Client, host string) error {
	asking, cancel := f.Limit(ctx)
	defer cancel()
	lock, standbys, err := etcd.LoadDowntimes(asking, f.KV)
	if err != nil {
		return f.Explain(err) // this host's etcd may still be starting
	}
	d := membership.Inputs{Downtime: lock, StandbysDown: standbys}.DowntimeOf(host)
	if d == nil || d.By != byUpdater {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, healthyTime)
	defer cancel()
	last := ""
	if _, err := action.WaitHealthy(waiting, f, func(text string) { last = text }, host); err != nil {
		if waiting.Err() != nil && last != "" {
			err = errors.New(last)
		}
		return &fleetlock.Later{Err: err}
	}
	return f.Maintainer(nil).End(ctx, *d, byUpdater, "it has updated itself")
}

// FleetLock answers the FleetLock clients of this host.
type FleetLock struct {
	Config string // path of the settings file
	Log    *slog.Logger
}
