package standby

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"suffrage/membership/host"
)

// embeddedEtcdFiles tie K3s's two units to the fence and to K3s's scripts, and let Suffrage's services run as root.
var embeddedEtcdFiles = []string{"suffrage.conf", "suffrage-order.conf", startDropIn, killallDropIn, killallUnit}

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
	role := k3sRole{unit: h.K3s.AgentUnit, other: h.serverUnitName()}
	if server {
		role.unit, role.other = role.other, role.unit
	}
	role.moved = h.findInstalledUnit(role.other) != ""
	todo, err := h.planAgentHandover(ctx, role)
	if err != nil {
		return fmt.Errorf("standby: %w", err)
	}
	todo = append(todo, h.planAdditionsHandover(role)...)
	if role.other != "" {
		todo = append(todo, h.planDisable(role.other, ""))
	}
	if m.hasChange(enabledUnit, killallUnit) {
		todo = append(todo, h.planDisable(killallUnit, ""))
	}
	var kept []change
	for _, c := range m.Changes {
		switch {
		case c.Kind == enabledUnit && (c.Path == role.unit || c.Path == role.other || c.Path == killallUnit):
		case c.Kind == wroteFile && c.Path == path.Join(byHand.unitDir, role.unit): // it runs K3s, and is the owner's now
		case c.Kind == wroteFile && (c.Path == path.Join(byHand.unitDir, role.other) || slices.Contains(embeddedEtcdFiles, filepath.Base(c.Path))):
			todo = append(todo, h.planRestoreFile(c)...)
		default:
			kept = append(kept, c)
		}
	}
	for _, a := range todo {
		if err := a.apply(ctx); err != nil {
			return fmt.Errorf("standby: %s: %w", a.description, err)
		}
	}
	m.Changes = kept
	// The settings of K3s's agent may have its token, and the data directory gets another owner.
	if err := errors.Join(h.Systemd.Reload(ctx), os.RemoveAll(h.underRoot(filepath.Join(h.Data, agentFile)))); err != nil {
		return err
	}
	return h.saveManifest(m)
}

// DisableMember keeps Suffrage's own etcd from starting at boot, before K3s runs etcd on this host.
func (h Host) DisableMember(ctx context.Context) error {
	f, err := h.Systemd.File(ctx, host.Systemd{Name: memberUnit})
	if err != nil || f.Enabled != "enabled" {
		return err
	}
	return h.Systemd.Enable(ctx, memberUnit, false)
}
