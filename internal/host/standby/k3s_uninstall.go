package standby

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/twinunit"
	"suffrage/membership/host"
)

// The uninstall script of K3s's agent deletes all of K3s's data, unless it finds a unit k3s*.service beside its own. Such
// a unit for the twin would be too late: by then the script has deleted the owner's unit and its variables, which the
// twin needs. So the script gets one line that ends it earlier on a voter. The guard ends when the host leaves its fleet,
// because that script is then the owner's only way to uninstall K3s.
const (
	// UninstallGuardUnit adds the line, and UninstallGuardWatcher starts it after K3s's installer.
	UninstallGuardUnit    = "guard-k3s-uninstall.service"
	UninstallGuardWatcher = "guard-k3s-uninstall.path"

	uninstallGuardDropIn = "suffrage-uninstall.conf"
)

// uninstallGuardPath returns the script that the line runs. systemd takes it for no drop-in.
func (h Host) uninstallGuardPath() string {
	return lastDropInPath(h.K3s.AgentUnit, "suffrage-uninstall.sh")
}

func (h Host) uninstallGuardLine() string {
	return fmt.Sprintf("test ! -e %[1]s || . %[1]s", h.uninstallGuardPath())
}

// findAgentsUninstallScript returns the script that K3s's installer has written for the agent, or "".
func (h Host) findAgentsUninstallScript(ctx context.Context) (string, error) {
	if h.K3s == nil || h.InContainer() || !h.IsInstalled(h.K3s.AgentUnit) {
		return "", nil
	}
	f, err := h.Systemd.File(ctx, host.Systemd{Name: h.K3s.AgentUnit})
	if err != nil || len(f.Program) == 0 {
		return "", err
	}
	dir := path.Dir(h.findKillallScript(twinunit.ProgramOf(f.Program)))
	script := path.Join(dir, strings.TrimSuffix(h.K3s.AgentUnit, ".service")+"-uninstall.sh")
	if !h.exists(script) {
		return "", nil
	}
	return script, nil
}

// findScriptToGuard returns that script if K3s's server can run in the twin, and otherwise "".
func (h Host) findScriptToGuard(ctx context.Context) (string, error) {
	server := h.ServerUnitName()
	if h.findTwinPair().Twin != server && h.findReplacedPair().Twin != server {
		return "", nil
	}
	return h.findAgentsUninstallScript(ctx)
}

// renderUninstallGuard returns the files of the guard for a script.
func (h Host) renderUninstallGuard(script string) []ShippedFile {
	agentFile := h.findInstalledUnit(h.K3s.AgentUnit)
	fill := func(name string) string {
		return h.FillK3sTemplate(name, "@SCRIPT@", script, "@GUARD@", h.uninstallGuardPath(), "@LINE@", h.uninstallGuardLine(),
			"@AGENT_FILE@", agentFile, "@SERVER_FILE@", path.Join(path.Dir(agentFile), h.ServerUnitName()),
			"@SERVER@", h.ServerUnitName(), "@DATASTORE@", h.Datastore, "@HOST@", h.Entry.Name,
			"@AGENT@", h.K3s.AgentUnit, "@FENCE@", path.Join(h.Data, "fence.json"))
	}
	files := []ShippedFile{
		{Path: h.uninstallGuardPath(), Content: fill("guard-uninstall.sh")},
		{Path: path.Join(LocalUnitDir, UninstallGuardUnit), Content: fill(UninstallGuardUnit)},
		{Path: path.Join(LocalUnitDir, UninstallGuardWatcher), Content: fill(UninstallGuardWatcher)},
	}
	for _, unit := range h.K3sUnitNames() { // the owner may have disabled either
		files = append(files, ShippedFile{Path: DropInPath(unit, uninstallGuardDropIn), Content: fill("guard-uninstall.conf")})
	}
	return files
}

// ListUninstallGuardFiles returns the files of the guard, whether they exist or not.
func (h Host) ListUninstallGuardFiles() (files []string) {
	for _, f := range h.renderUninstallGuard("") {
		files = append(files, f.Path)
	}
	return files
}

// isGuarded reports whether a script has the guard's line. One that cannot be read has none.
func (h Host) isGuarded(script string) bool {
	text, err := manifest.ReadSmallFile(h.underRoot(script))
	return err == nil && strings.Contains(string(text), h.uninstallGuardLine()+"\n")
}

// planUninstallGuard returns the files of the guard, and plans to start its units. That has to follow systemd's reload.
func (h Host) planUninstallGuard(ctx context.Context) (files []ShippedFile, start []manifest.Action, _ error) {
	script, err := h.findScriptToGuard(ctx)
	if script == "" {
		return nil, nil, err
	}
	units := services.Installed(h.Systemd)
	if !h.isGuarded(script) || !units.IsActive(ctx, UninstallGuardWatcher) {
		start = []manifest.Action{{Description: "keep " + script + " from deleting a voter's datastore",
			Apply: func(ctx context.Context) error { return units.Start(ctx, UninstallGuardWatcher, UninstallGuardUnit) }}}
	}
	return h.renderUninstallGuard(script), start, nil
}

// checkUninstallGuard warns of a script that would delete a voter's datastore.
func (h Host) checkUninstallGuard(ctx context.Context) []Check {
	script, err := h.findScriptToGuard(ctx)
	switch {
	case err != nil:
		return []Check{unknown("k3s", err)}
	case script == "", h.isGuarded(script) && h.exists(h.uninstallGuardPath()):
		return nil
	}
	return []Check{warning("k3s", script+" would delete the datastore while this host votes", prepareCommand.String())}
}

// PlanEndUninstallGuard plans to stop the guard's watcher, and to take its line out of the script. The caller removes the files.
func (h Host) PlanEndUninstallGuard(ctx context.Context) (out []manifest.Action) {
	if units := (services.Units{Manager: h.Systemd}); units.IsActive(ctx, UninstallGuardWatcher) {
		out = []manifest.Action{{Description: "stop " + UninstallGuardWatcher, Apply: func(ctx context.Context) error {
			return units.Do(ctx, host.JobStop, services.Watcher(UninstallGuardWatcher))
		}}}
	}

	// After an error the line stays, which does nothing without the files.
	script, err := h.findAgentsUninstallScript(ctx)
	if script == "" || err != nil {
		return out
	}
	was, err := manifest.ReadFileState(h.underRoot(script))
	if was == nil || err != nil {
		return out
	}
	text := strings.Replace(string(was.Content), h.uninstallGuardLine()+"\n", "", 1)
	return slices.Concat(out, h.Files().PlanWriteWithMode(script, text, was.Mode))
}
