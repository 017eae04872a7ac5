package services

import (
	"context"
	"fmt"

	"suffrage/internal/host/stop"
	"suffrage/membership/host"
)

// Unit is a unit that may be stopped: it runs no server, or it comes with a permit.
type Unit struct {
	name   string
	permit *stop.Permit
}

// Suffrage's units that run no server.
var (
	Agent          = Unit{name: "suffrage-agent.service"}
	Controller     = Unit{name: "suffrage-controller.service"}
	Authority      = Unit{name: "suffrage-authority.service"}
	Address        = Unit{name: "suffrage-address.service"}
	EndpointSocket = Unit{name: "suffrage-endpoint.socket"}
)

// K3sAgent is the unit of K3s's agent.
func K3sAgent(name string) Unit { return Unit{name: name} }

// AddressTarget is the unit that is active while this host has the virtual IP.
func AddressTarget(name string) Unit { return Unit{name: name} }

// Watcher is a path unit.
func Watcher(name string) Unit { return Unit{name: name} }

// Server is a unit that may run etcd.
func Server(name string, permit stop.Permit) Unit { return Unit{name, &permit} }

// Name returns the unit's name in systemd.
func (u Unit) Name() string { return u.name }

// Units is what root's commands do with a Manager. A method for several units takes them in order, and returns at
// the first error.
type Units struct {
	Manager
	skipMissing bool
}

// Local returns the units of this host.
func Local() Units { return Units{Manager: LocalManager()} }

// Installed returns units whose methods for several units skip the missing and the masked ones, and empty names.
func Installed(m Manager) Units { return Units{Manager: m, skipMissing: true} }

// Exists reports whether a unit is installed. If systemd runs but does not answer, the unit counts as installed, so
// that the next job reports the error.
func (u Units) Exists(ctx context.Context, unit string) bool {
	f, err := u.File(ctx, host.Systemd{Name: unit})
	if err != nil {
		return hasSystemd()
	}
	return f.Loaded != "not-found"
}

// IsActive reports whether a unit is known to run.
func (u Units) IsActive(ctx context.Context, unit string) bool {
	f, err := u.File(ctx, host.Systemd{Name: unit})
	return err == nil && f.Running
}

// IsEnabled reports whether a unit is known to start at a boot.
func (u Units) IsEnabled(ctx context.Context, unit string) bool {
	f, err := u.File(ctx, host.Systemd{Name: unit})
	return err == nil && (f.Enabled == "enabled" || f.Enabled == "enabled-runtime")
}

// Do runs a job for one unit. Unlike Run, it adds no advice to an error.
func (u Units) Do(ctx context.Context, job host.Job, unit Unit) error {
	do := func(ctx context.Context) error { return u.Manager.Do(ctx, Job{job, unit.name}) }
	if unit.permit != nil {
		return stop.Server(ctx, *unit.permit, do)
	}
	return do(ctx)
}

// Run runs a job for each unit.
func (u Units) Run(ctx context.Context, job host.Job, units ...Unit) error {
	return u.forEach(ctx, units, func(unit Unit) error { return u.Do(ctx, job, unit) })
}

// Start starts each unit.
func (u Units) Start(ctx context.Context, names ...string) error {
	return u.Run(ctx, host.JobStart, named(names)...)
}

// QueueStart is Start without the wait.
func (u Units) QueueStart(ctx context.Context, names ...string) error {
	return u.Run(ctx, host.JobQueueStart, named(names)...)
}

// named returns units for a job that stops nothing.
func named(names []string) (units []Unit) {
	for _, name := range names {
		units = append(units, Unit{name: name})
	}
	return units
}

// SetEnabled enables or disables each unit.
func (u Units) SetEnabled(ctx context.Context, on bool, units ...string) error {
	return u.forEach(ctx, named(units), func(unit Unit) error { return u.Enable(ctx, unit.name, on) })
}

// EnableAndStart starts units now and at every boot.
func (u Units) EnableAndStart(ctx context.Context, units ...string) error {
	if err := u.SetEnabled(ctx, true, units...); err != nil {
		return err
	}
	return u.Start(ctx, units...)
}

// DisableAndStop disables each unit first, so that a reboot in between does not start it again.
func (u Units) DisableAndStop(ctx context.Context, units ...Unit) error {
	return u.forEach(ctx, units, func(unit Unit) error {
		if err := u.Enable(ctx, unit.name, false); err != nil {
			return err
		}
		return u.Do(ctx, host.JobStop, unit)
	})
}

func (u Units) forEach(ctx context.Context, units []Unit, do func(Unit) error) error {
	for _, unit := range units {
		skip, err := u.shouldSkip(ctx, unit.name)
		if err == nil && !skip {
			err = do(unit)
		}
		if err != nil {
			return fmt.Errorf("%w; correct that, then run the same command again", err)
		}
	}
	return nil
}

func (u Units) shouldSkip(ctx context.Context, unit string) (bool, error) {
	if !u.skipMissing {
		return false, nil
	}
	if unit == "" {
		return true, nil
	}
	f, err := u.File(ctx, host.Systemd{Name: unit})
	return f.Loaded != "loaded", err
}
