package install

import (
	"cmp"
	"context"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/view"
)

// RemoveStandby undoes standby prepare. With dry it only lists the changes.
func RemoveStandby(ctx context.Context, path string, dry bool) (view.StandbyDone, error) {
	h, s, err := loadLeaving(path)
	if err != nil {
		return view.StandbyDone{DryRun: dry}, err
	}
	did, err := h.Remove(ctx, dry, func(ctx context.Context) (string, error) { return fleet.MemberRole(ctx, s) })
	return view.StandbyDone{Host: h.Entry.Name, DryRun: dry, Did: did}, err
}

// ReleaseK3s gives K3s's units back before the package goes. Its script first asks with dry, and ends if that is refused.
func ReleaseK3s(ctx context.Context, path string, dry bool) (view.StandbyDone, error) {
	h, _, err := loadLeaving(path)
	if err != nil {
		return view.StandbyDone{DryRun: dry}, cmp.Or(checkNoK3sIsHeld(ctx, err), err)
	}
	did, err := h.ReleaseK3s(ctx, dry)
	return view.StandbyDone{Host: h.Entry.Name, DryRun: dry, Did: did}, err
}

// checkNoK3sIsHeld is for a host whose settings cannot be read. A guard may be all that keeps its waiting server off.
func checkNoK3sIsHeld(ctx context.Context, unreadable error) error {
	if !(standby.Host{Systemd: services.LocalManager()}).IsWaiting(ctx, distro.K3s.ServerUnit) {
		return nil
	}
	return advice.Errorf("nothing was changed: K3s's server does not start on this host, and Suffrage cannot tell why: %s\n"+
		"  → Correct that, and run: %s\n  → Or first stop K3s for good: %s",
		unreadable.Error(), advice.Sudo("suffrage leave"), advice.Sudo("systemctl disable --now %s", distro.K3s.ServerUnit))
}

// loadLeaving refuses a host in the middle of adopt or release.
func loadLeaving(path string) (leaving.Host, settings.Settings, error) {
	h, err := hostcheck.LoadStandby(path)
	if err != nil {
		return leaving.Host{}, settings.Settings{}, err
	}
	s, err := settings.Load(path)
	if err != nil {
		return leaving.Host{}, s, err
	}
	return hostcheck.NewLeaving(h, s), s, unfinished.CheckNoMove(s)
}
