package standby

import (
	"context"
	"fmt"
	"path"
	"strings"

	"suffrage/deploy"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/membership/host"
)

// k3s-killall.sh stops the units that match killallPattern. The twin must not match, because K3s's
// uninstall script removes nothing while a second such unit exists. It must not stop with the installer's
// unit either, because the installer would then restart a voter. So a third unit passes the stop on.
const (
	killallPattern = dropInDir + "/k3s*.service"
	// KillallUnit is that unit. Its name does not begin with suffrage, or stopping 'suffrage-*' would stop K3s.
	KillallUnit   = "stop-k3s.service"
	KillallDropIn = "suffrage-killall.conf"
	// KillallWatcher puts that unit's alias back after K3s's installer has removed it. The twin starts it.
	KillallWatcher = "stop-k3s.path"
)

// isByInstaller reports whether K3s's scripts know the unit in this file.
func isByInstaller(file string) bool {
	matches, err := path.Match(killallPattern, file)
	return err == nil && matches
}

// KillallFiles returns the files with which K3s's scripts stop the twin, if K3s's installer set up this
// host. No check requires them, because a host can vote without them.
func (h Host) KillallFiles() []ShippedFile {
	p := h.findTwinPair()
	if !isByInstaller(p.OwnerFile) {
		return nil
	}
	service := strings.ReplaceAll(deploy.SystemdFile("k3s/"+KillallUnit), usualK3sDataDir, h.K3s.DataDir)
	return []ShippedFile{
		{Path: path.Join(byHand.unitDir, KillallUnit), Content: service},
		{Path: path.Join(byHand.unitDir, KillallWatcher), Content: deploy.SystemdFile("k3s/" + KillallWatcher)},
		{Path: path.Join(dropInDir, p.Twin+".d", KillallDropIn), Content: deploy.SystemdFile("k3s/killall.conf")},
		{Path: path.Join(dropInDir, p.Owner+".d", KillallDropIn), Content: deploy.SystemdFile("k3s/uninstall.conf")},
	}
}

// planKillallAlias plans to enable KillallUnit, which creates the alias that k3s-killall.sh finds.
func (h Host) planKillallAlias(ctx context.Context) ([]manifest.Action, error) {
	if h.KillallFiles() == nil {
		return nil, nil
	}
	f, err := h.Systemd.File(ctx, host.Systemd{Name: KillallUnit, Data: h.Data})
	if err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	}
	if f.Enabled == "enabled" || f.Loaded == "masked" {
		return h.PlanStartWatcher(ctx), nil
	}
	return append([]manifest.Action{h.PlanEnable(KillallUnit)}, h.PlanStartWatcher(ctx)...), nil
}

// PlanStartWatcher plans to start KillallWatcher beside a twin that runs without it, as after an upgrade.
func (h Host) PlanStartWatcher(ctx context.Context) []manifest.Action {
	units := services.Units{Manager: h.Systemd}
	if !units.IsActive(ctx, h.findTwinPair().Twin) || units.IsActive(ctx, KillallWatcher) {
		return nil
	}
	return []manifest.Action{{Description: "start " + KillallWatcher, Apply: func(ctx context.Context) error {
		return units.Start(ctx, KillallWatcher)
	}}}
}
