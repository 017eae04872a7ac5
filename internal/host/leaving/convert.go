package leaving

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// embeddedEtcdFiles tie K3s's two units to the fence, and let Suffrage's services run as root.
var embeddedEtcdFiles = []string{standby.FenceDropIn, "suffrage-order.conf", standby.StartDropIn, standby.LastStartDropIn}

// ForgetK3s undoes what Prepare did for K3s's embedded etcd, before the host gets Suffrage's own. K3s
// stays a server or an agent, as after Remove. The rest of the host stays prepared.
func (h Host) ForgetK3s(ctx context.Context, server bool) error {
	unlock, err := h.Files().Lock()
	if err != nil {
		return err
	}
	defer unlock()
	m, err := h.Files().Read()
	if err != nil || m == nil {
		return err
	}

	role := h.NewK3sRole(server)
	role.Moved = h.IsInstalled(role.Other)
	handover, afterReload, err := h.planK3sHandover(ctx, m, Departure{Role: role}, false)
	if err != nil {
		return fmt.Errorf("standby: %w", err)
	}
	restore, kept := h.planRestoreSome(m, func(file string) bool { return slices.Contains(embeddedEtcdFiles, filepath.Base(file)) })
	if _, err := manifest.Apply(ctx, slices.Concat(handover, restore, afterReload), false); err != nil {
		return err
	}
	m.Changes = kept

	// The settings of K3s's agent may have its token, and the data directory gets another owner.
	if err := os.RemoveAll(h.underRoot(filepath.Join(h.Data, k3sconfig.AgentFile))); err != nil {
		return err
	}
	return h.Files().Save(m)
}

// planRestoreSome plans to restore the files that which accepts, and to reload systemd. It also returns the changes that
// stay in the manifest, which are neither those files nor the leftovers.
func (h Host) planRestoreSome(m *manifest.Manifest, which func(file string) bool) (todo []manifest.Action, kept []manifest.Change) {
	for _, c := range m.Changes {
		switch {
		case h.isLeftover(c):
		case c.Kind == manifest.WroteFile && which(c.Path):
			todo = append(todo, h.planRestoreFile(c)...)
		default:
			kept = append(kept, c)
		}
	}
	return append(todo, manifest.Action{Description: "have systemd read its files again", Apply: h.Systemd.Reload}), kept
}

// DisableMember keeps Suffrage's own etcd from starting at boot, before K3s runs etcd on this host.
func (h Host) DisableMember(ctx context.Context) error {
	f, err := h.Systemd.File(ctx, host.Systemd{Name: memberUnit})
	if err != nil || f.Enabled != "enabled" {
		return err
	}
	return h.Systemd.Enable(ctx, memberUnit, false)
}
