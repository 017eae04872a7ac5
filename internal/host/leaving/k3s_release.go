package leaving

import (
	"context"
	"fmt"
	"path"
	"slices"

	"suffrage/internal/host/manifest"
)

// ReleaseK3s gives K3s's units back as a leave does, before Suffrage's package is removed. The fence's drop-ins would
// outlast K3s's uninstall script, and refuse a later K3s while no program can say why. The host stays in its fleet, and
// the next Prepare takes the units again.
//
// Nobody confirms a package's script. So it refuses whatever needs the owner, and never moves a datastore.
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
	d, err := h.prepareDeparture(ctx, dry)
	if err != nil {
		return nil, err
	}
	handover, afterReload, err := h.planK3sHandover(ctx, m, d, true)
	if err != nil {
		return nil, fmt.Errorf("standby: %w", err)
	}
	restore, _ := h.planRestoreSome(m, h.isK3sDropIn) // the manifest keeps them for the next Prepare
	todo := slices.Concat(handover, h.planK3sDataHandover(ctx, d), h.noteStepDown(), h.planK3sCleanup(ctx, d), restore, afterReload)

	if !dry {
		m.K3sReleased = true
		if err := h.Files().Save(m); err != nil {
			return nil, err
		}
	}
	return manifest.Apply(ctx, todo, dry)
}

// isK3sDropIn reports whether a file is a drop-in of one of K3s's units.
func (h Host) isK3sDropIn(file string) bool {
	return h.K3s != nil && slices.ContainsFunc(h.K3sUnitNames(),
		func(unit string) bool { return path.Base(path.Dir(file)) == unit+".d" })
}
