package standby

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"suffrage/membership/host"
)

// embeddedEtcdFiles tie K3s's two units to the fence, and let Suffrage's services run as root.
var embeddedEtcdFiles = []string{fenceDropIn, "suffrage-order.conf", startDropIn}

// ForgetK3s undoes what Prepare did for K3s's embedded etcd, before the host gets Suffrage's own. K3s
// stays a server or an agent, as after Remove. The rest of the host stays prepared.
func (h Host) ForgetK3s(ctx context.Context, server bool) error {
	unlock, err := h.lockManifest()
	if err != nil {
		return err
	}
	defer unlock()
	m, err := h.readManifest()
	if err != nil || m == nil {
		return err
	}

	role := h.newRole(server)
	role.moved = h.isInstalled(role.other)
	handover, afterReload, err := h.planK3sHandover(ctx, m, role, false)
	if err != nil {
		return fmt.Errorf("standby: %w", err)
	}
	restore, kept := h.planRestoreSome(m, func(file string) bool { return slices.Contains(embeddedEtcdFiles, filepath.Base(file)) })
	if _, err := applyActions(ctx, slices.Concat(handover, restore, afterReload), false); err != nil {
		return err
	}
	m.Changes = kept

	// The settings of K3s's agent may have its token, and the data directory gets another owner.
	if err := os.RemoveAll(h.underRoot(filepath.Join(h.Data, agentFile))); err != nil {
		return err
	}
	return h.saveManifest(m)
}

// planRestoreSome plans to restore the files that which accepts, and to reload systemd. It also returns the changes that
// stay in the manifest, which are neither those files nor the leftovers.
func (h Host) planRestoreSome(m *manifest, which func(file string) bool) (todo []action, kept []change) {
	for _, c := range m.Changes {
		switch {
		case h.isLeftover(c):
		case c.Kind == wroteFile && which(c.Path):
			todo = append(todo, h.planRestoreFile(c)...)
		default:
			kept = append(kept, c)
		}
	}
	return append(todo, action{change{}, "have systemd read its files again", h.Systemd.Reload}), kept
}

// DisableMember keeps Suffrage's own etcd from starting at boot, before K3s runs etcd on this host.
func (h Host) DisableMember(ctx context.Context) error {
	f, err := h.Systemd.File(ctx, host.Systemd{Name: memberUnit})
	if err != nil || f.Enabled != "enabled" {
		return err
	}
	return h.Systemd.Enable(ctx, memberUnit, false)
}
