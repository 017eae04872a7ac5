package setup

import (
	"context"
	"fmt"
	"slices"

	"suffrage/internal/action"
	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/internal/view"
)

// RemoveHost takes a host without a vote off the signed list. With rotate it then replaces the CA, if that
// needs nobody's help. It continues an interrupted run.
func RemoveHost(ctx context.Context, path string, progress fleet.Progress, name string, rotate bool) (r view.HostRemoved, err error) {
	r.Host = name
	if r.Founded, err = takeOffListOnce(ctx, path, progress, name); err != nil {
		return r, err
	}
	f, err := fleet.Open(path, progress)
	if err != nil {
		r.Why = err.Error()
		return r, nil
	}
	defer f.Close()
	r.K3s = f.Settings.Distro().Embedded
	if r.Founded {
		endMaintenanceOfRemoved(ctx, f, name)
	}
	if !rotate {
		r.Why = "you chose --keep-ca"
	} else if err := rotateUnattended(ctx, f); err != nil {
		r.Why = err.Error()
	} else {
		r.ShutOut = true
	}
	if ctx.Err() != nil && !r.ShutOut {
		return r, fmt.Errorf("stopped: %s is off the host list, but it is not shut out yet\n  → To continue: sudo suffrage host remove %[1]s", name)
	}
	return r, nil
}

// takeOffListOnce is takeOffList, unless an earlier run has done that.
func takeOffListOnce(ctx context.Context, path string, progress fleet.Progress, name string) (founded bool, err error) {
	s, err := settings.Load(path)
	if err != nil {
		return false, err
	}
	if l, err := s.HostList().LoadList(); err == nil {
		if _, listed := l.Roster().ByName(name); !listed && slices.Contains(l.Exposed(), name) {
			return !l.Founding(), nil
		}
	}
	return takeOffList(ctx, path, progress, name)
}

// endMaintenanceOfRemoved ends the maintenance of a host that leaves the fleet. That host never runs host up, and
// while it has the maintenance lock no voter may restart.
func endMaintenanceOfRemoved(ctx context.Context, f *fleet.Client, host string) {
	actor := action.Actor{By: action.CurrentUser(), Reason: "it has left the fleet"}
	switch d, err := action.AbandonMaintenance(ctx, f, actor, host); {
	case err != nil && ctx.Err() == nil:
		f.Progress.Printf("warning: %s may still be in maintenance: %v\n  → If status shows that, run on a voter: sudo suffrage host up %[1]s --gone", host, err)
	case err == nil && d != nil:
		f.Progress.Printf("The maintenance of %s has ended.", host)
	}
}
