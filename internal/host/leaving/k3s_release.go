package leaving

import (
	"context"
	"fmt"
	"path"
	"slices"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby"
)

// ReleaseK3s gives K3s's units back as a leave does, before Suffrage's package is removed. The fence's drop-ins would
// outlast K3s's uninstall script, and refuse a later K3s while no program can say why. The host stays in its fleet, and
// the next Prepare takes the units again.
func (h Host) ReleaseK3s(ctx context.Context, dry bool) (did []string, err error) {
	m, err := h.Files().Read()
	if err != nil || m == nil || h.K3s == nil {
		return nil, err
	}
	unlock, err := h.Files().Lock()
	if err != nil {
		return nil, err
	}
	defer unlock()

	h.KeepsK3sRole = true
	if err := h.checkNeedsNoConfirmation(ctx); err != nil {
		return nil, err
	}
	role, err := h.findRole(ctx)
	if err != nil {
		return nil, fmt.Errorf("standby: %w", err)
	}
	handover, afterReload, err := h.planK3sHandover(ctx, m, role, true)
	if err != nil {
		return nil, fmt.Errorf("standby: %w", err)
	}
	restore, _ := h.planRestoreSome(m, h.isK3sDropIn) // the manifest keeps them for the next Prepare
	todo := slices.Concat(handover, h.planK3sDataHandover(role), h.noteStepDown(), h.planK3sCleanup(ctx, role), restore, afterReload)

	if !dry {
		m.K3sReleased = true
		if err := h.Files().Save(m); err != nil {
			return nil, err
		}
	}
	return manifest.Apply(ctx, todo, dry)
}

// checkNeedsNoConfirmation refuses what only the owner may decide, because nobody confirms the package's script. The
// drop-ins then stay. A K3s that was installed anew is the owner's decision already.
func (h Host) checkNeedsNoConfirmation(ctx context.Context) error {
	d, err := h.PlanDeparture(ctx)
	switch {
	case err != nil:
		return err
	case d.MayLackDisk:
		return fmt.Errorf("nothing was changed: K3s on %s has no data in %s, and perhaps its disk is not mounted", h.Entry.Name, h.K3s.DataDir)
	case d.IsLosingVote:
		return fmt.Errorf("nothing was changed: an operation is taking the vote of %s", h.Entry.Name)
	case d.FoundsCluster && !d.IsNew:
		return fmt.Errorf("nothing was changed: K3s on %s has no datastore, and would start a second cluster", h.Entry.Name)
	}
	return nil
}

// isK3sDropIn reports whether a file is a drop-in of one of K3s's units.
func (h Host) isK3sDropIn(file string) bool {
	return slices.ContainsFunc(h.K3sUnitNames(), func(unit string) bool { return file == standby.DropInPath(unit, path.Base(file)) })
}
