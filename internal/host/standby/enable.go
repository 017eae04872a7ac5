package standby

import (
	"context"
	"fmt"
	"slices"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
)

// planUnits plans to reload systemd if unit files change, and to enable the units that must start at boot. The
// fence still decides whether a server starts.
func (h Host) planUnits(ctx context.Context, written bool) (out []manifest.Action, err error) {
	m, err := h.Files().Read()
	if err != nil {
		return nil, err
	}
	stale, leavesK3sOff := written, false
	var enables []manifest.Action
	for _, u := range h.requiredUnits() {
		f, err := h.Systemd.File(ctx, u.Systemd)
		if err != nil {
			return nil, fmt.Errorf("standby: prepare: %w", err)
		}
		stale = stale || f.Stale
		_, ours := h.findShippedUnit(u.Name)
		wanted := u.startsAtBoot && f.Enabled != "enabled" || u.startsWithServer && !m.HasChange(manifest.EnabledUnit, u.Name)
		canEnable := f.Loaded == "loaded" || ours && f.Loaded != "masked"
		if !wanted || !canEnable {
			continue // Check reports a unit that is masked or missing
		}
		isDisabled := f.Enabled != "enabled" // an enabled unit may still lack the link that starts it with the server
		if isDisabled && h.keepsDisabled(u) && !h.wasDisabledByRemoval(ctx, m, u.Name) {
			leavesK3sOff = leavesK3sOff || u.obeysFence
			continue
		}
		enables = append(enables, h.PlanEnable(u.Name))
	}
	if stale {
		out = append(out, h.planReload())
	}
	if leavesK3sOff { // disabling K3s's unit has removed the alias too
		return append(out, enables...), nil
	}
	alias, err := h.planKillallAlias(ctx)
	return slices.Concat(out, alias, enables), err
}

// keepsDisabled reports whether this run of Prepare leaves a unit disabled if the owner has disabled it.
func (h Host) keepsDisabled(u unit) bool {
	return h.IsUpgrade || h.LeavesServerAlone && u.obeysFence
}

// wasDisabledByRemoval reports whether a removal of the package has disabled a server's unit, and not the owner. Of K3s's
// units it disables the one for the other role. planResume has Suffrage's services.
func (h Host) wasDisabledByRemoval(ctx context.Context, m *manifest.Manifest, unit string) bool {
	if h.K3s == nil {
		stopped, _ := h.listStoppedServices() // planResume reports the error
		return unit == memberUnit && len(stopped) > 0
	}
	wasReleased := m != nil && m.K3sReleased && slices.Contains(h.K3sUnitNames(), unit)
	return wasReleased && services.Units{Manager: h.Systemd}.IsEnabled(ctx, h.presentUnit())
}

// PlanEnable plans to enable a unit. The manifest records that, so that Remove disables it.
func (h Host) PlanEnable(unit string) manifest.Action {
	return manifest.Action{Change: manifest.Change{Kind: manifest.EnabledUnit, Path: unit}, Description: "enable " + unit,
		Apply: func(ctx context.Context) error {
			return h.Systemd.Enable(ctx, unit, true)
		}}
}
