package leaving

import (
	"context"
	_ "embed"
	"path"
	"strings"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/membership/host"
)

// The owner of a host that has moved may run K3s's installer for both roles, also after a leave. Each uninstall script then
// keeps K3s's data, and exits with 0. It ignores every failure of what it calls, so only a line in it can change that.
// Suffrage never makes it delete more: the owner may want to remove only the unused unit.
const (
	uninstallCheck   = "check-k3s-uninstall.service"
	uninstallWatcher = "check-k3s-uninstall.path"

	// wantsUninstallCheck is for the drop-ins of K3s's units, so that nothing has to be enabled.
	wantsUninstallCheck = "[Unit]\nWants=" + uninstallWatcher + " " + uninstallCheck + "\n"

	// installersUnitDir has the units of K3s's installer.
	installersUnitDir = "/etc/systemd/system"
)

var (
	//go:embed files/check-k3s-uninstall.service
	uninstallCheckText string
	//go:embed files/check-k3s-uninstall.path
	uninstallWatcherText string
)

// listUninstallCheckFiles returns all places that those units may have.
func listUninstallCheckFiles() (files []string) {
	for _, dir := range []string{standby.LocalUnitDir, installersUnitDir} {
		files = append(files, path.Join(dir, uninstallCheck), path.Join(dir, uninstallWatcher))
	}
	return files
}

// renderUninstallCheck returns those units, or nil if K3s's installer has not set up this host.
func (h Host) renderUninstallCheck(ctx context.Context, r standby.K3sRole) []standby.ShippedFile {
	scripts := h.findScriptDir(ctx, r.Other)
	if scripts == "" {
		return nil
	}
	dir := standby.LocalUnitDir
	if !h.TakesLastDropIns() {
		dir = installersUnitDir
	}
	check := strings.NewReplacer("@BIN@", scripts, "@MARKER@", h.MarkerFile()).Replace(uninstallCheckText)
	return []standby.ShippedFile{
		{Path: path.Join(dir, uninstallCheck), Content: check},
		{Path: path.Join(dir, uninstallWatcher), Content: uninstallWatcherText},
	}
}

// findScriptDir returns the directory with the scripts of K3s's installer, or "". They are beside K3s's binary.
func (h Host) findScriptDir(ctx context.Context, unit string) string {
	u, _ := h.ReadK3sUnit(ctx, host.Systemd{Name: unit}) // after an error the installer's defaults remain
	for _, word := range append(u.Program, "/usr/local/bin/k3s", "/opt/bin/k3s") {
		if path.IsAbs(word) && h.exists(path.Join(path.Dir(word), "k3s-killall.sh")) {
			return path.Dir(word)
		}
	}
	return ""
}

// planStartUninstallCheck plans to start both units beside a K3s that runs already.
func (h Host) planStartUninstallCheck() manifest.Action {
	return manifest.Action{Description: "start " + uninstallWatcher, Apply: func(ctx context.Context) error {
		isMasked := func(unit string) bool {
			f, err := h.Systemd.File(ctx, host.Systemd{Name: unit})
			return err == nil && f.Loaded == "masked"
		}
		if isMasked(uninstallWatcher) || isMasked(uninstallCheck) { // the owner can always leave
			return nil
		}
		return services.Units{Manager: h.Systemd}.QueueStart(ctx, uninstallWatcher, uninstallCheck)
	}}
}

// planEndUninstallCheck plans to stop the watcher of an earlier leave.
func (h Host) planEndUninstallCheck(ctx context.Context) []manifest.Action {
	units := services.Units{Manager: h.Systemd}
	if !units.IsActive(ctx, uninstallWatcher) {
		return nil
	}
	return []manifest.Action{{Description: "stop " + uninstallWatcher, Apply: func(ctx context.Context) error {
		return units.Do(ctx, host.JobStop, services.Watcher(uninstallWatcher))
	}}}
}
