package standby

import (
	"context"
	"fmt"
	"path"
	"strings"

	"suffrage/internal/host/services"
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
	// killallWatcher puts that unit's alias back after K3s's installer has removed it. The twin starts it.
	killallWatcher = "stop-k3s.path"
)

// isByInstaller reports whether K3s's scripts know the unit in this file.
func isByInstaller(file string) bool {
	matches, err := path.Match(killallPattern, file)
	return err == nil && matches
}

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
	if !isByInstaller(h.findInstalledUnit(original)) {
		return nil
	}
	service := strings.ReplaceAll(readEmbedded("k3s/"+killallUnit), usualK3sDataDir, h.K3s.DataDir)
	return []shippedFile{
		{path: path.Join(byHand.unitDir, killallUnit), content: service},
		{path: path.Join(byHand.unitDir, killallWatcher), content: readEmbedded("k3s/" + killallWatcher)},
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
		return h.planStartWatcher(ctx), nil
	}
	return append([]action{h.planEnable(killallUnit)}, h.planStartWatcher(ctx)...), nil
}

// planStartWatcher plans to start killallWatcher beside a twin that runs without it, as after an upgrade.
func (h Host) planStartWatcher(ctx context.Context) []action {
	units := services.Units{Manager: h.Systemd}
	if !units.IsActive(ctx, h.k3sTwin().unit) || units.IsActive(ctx, killallWatcher) {
		return nil
	}
	return []action{{change{}, "start " + killallWatcher, func(ctx context.Context) error { return units.Start(ctx, killallWatcher) }}}
}

// planEndKillall plans to stop killallWatcher, and to remove the alias.
func (h Host) planEndKillall() []action {
	if !h.exists(path.Join(byHand.unitDir, killallUnit)) {
		return nil
	}
	units, disable := services.Units{Manager: h.Systemd}, h.planDisable(killallUnit, "")
	return []action{{change{}, disable.description, func(ctx context.Context) error {
		if units.IsActive(ctx, killallWatcher) {
			if err := units.Do(ctx, host.JobStop, services.Watcher(killallWatcher)); err != nil {
				return err
			}
		}
		return disable.apply(ctx)
	}}}
}
