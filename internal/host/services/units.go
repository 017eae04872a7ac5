package services

import (
	"context"
	"fmt"

	"suffrage/membership/host"
)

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

// Run runs a job for each unit.
func (u Units) Run(ctx context.Context, job host.Job, units ...string) error {
	return u.forEach(ctx, units, func(unit string) error { return u.Do(ctx, job, unit) })
}

// SetEnabled enables or disables each unit.
func (u Units) SetEnabled(ctx context.Context, on bool, units ...string) error {
	return u.forEach(ctx, units, func(unit string) error { return u.Enable(ctx, unit, on) })
}

// EnableAndStart starts units now and at every boot.
func (u Units) EnableAndStart(ctx context.Context, units ...string) error {
	if err := u.SetEnabled(ctx, true, units...); err != nil {
		return err
	}
	return u.Run(ctx, host.JobStart, units...)
}

// DisableAndStop disables each unit first, so that a reboot in between does not start it again.
func (u Units) DisableAndStop(ctx context.Context, units ...string) error {
	return u.forEach(ctx, units, func(unit string) error {
		if err := u.Enable(ctx, unit, false); err != nil {
			return err
		}
		return u.Do(ctx, host.JobStop, unit)
	})
}

func (u Units) forEach(ctx context.Context, units []string, do func(unit string) error) error {
	for _, unit := range units {
		skip, err := u.shouldSkip(ctx, unit)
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
