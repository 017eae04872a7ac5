package standby

import (
	"context"
	"fmt"
	"path"

	"suffrage/membership/host"
)

// k3s-killall.sh stops the units that match killallPattern. The twin must not match, because K3s's
// uninstall script removes nothing while a second such unit exists. It must not stop with the installer's
// unit either, because the installer would then restart a voter. So a third unit passes the stop on.
const (
	killallPattern = dropInDir + "/k3s*.service"
	// killallUnit is that unit. Its name does not begin with suffrage, or stopping 'suffrage-*' would stop K3s.
	killallUnit   = "stop-k3s.service"
	killallDropIn = "suffrage-killall.conf"
)

// killallFiles returns the files with which K3s's scripts stop the twin, if K3s's installer set up this
// host. No check requires them, because a host can vote without them.
func (h Host) killallFiles() []shippedFile {
	twin := h.k3sTwin().unit
	if twin == "" || h.inContainer() {
		return nil
	}
	original := h.serverUnitName()
	if twin == original {
		original = h.K3s.AgentUnit
	}
	if byInstaller, _ := path.Match(killallPattern, h.findInstalledUnit(original)); !byInstaller {
		return nil
	}
	return []shippedFile{
		{path: path.Join(byHand.unitDir, killallUnit), content: readEmbedded("k3s/" + killallUnit)},
		{path: path.Join(dropInDir, twin+".d", killallDropIn), content: readEmbedded("k3s/killall.conf")},
		{path: path.Join(dropInDir, original+".d", killallDropIn), content: readEmbedded("k3s/uninstall.conf")},
	}
}

// planKillallAlias plans to enable killallUnit, which creates the alias that k3s-killall.sh finds.
func (h Host) planKillallAlias(ctx context.Context) ([]action, error) {
	if h.killallFiles() == nil {
		return nil, nil
	}
	f, err := h.Systemd.File(ctx, host.Systemd{Name: killallUnit, Data: h.Data})
	if err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	}
	if f.Enabled == "enabled" || f.Loaded == "masked" {
		return nil, nil
	}
	return []action{h.planEnable(killallUnit)}, nil
}
