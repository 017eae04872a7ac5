package leaving

import (
	"context"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// The leftovers are the files of K3s's units that outlast Suffrage. They have effect only with standby's marker.
//
// The manifest does not decide what stays. An earlier fleet may have left these files, and they outlast the manifest.

const (
	// uninstalledDir is deleted by K3s's uninstall script, wherever K3s has its data and its settings.
	uninstalledDir = "/etc/rancher/k3s"

	witnessFile = uninstalledDir + "/" + standby.MarkerName
	witnessText = "This file tells Suffrage's drop-ins for K3s that K3s was not uninstalled.\n"
)

// listLeftovers returns the files of K3s's units that may outlast Suffrage, whether they exist or not. The marker comes
// first, because the others have no effect without it.
func (h Host) listLeftovers() []string {
	if h.K3s == nil {
		return nil
	}
	files := []string{h.MarkerFile(), path.Join(standby.LocalUnitDir, standby.KillallUnit),
		path.Join(standby.LocalUnitDir, standby.KillallWatcher), witnessFile, tokenScript}
	files = slices.Concat(files, listUninstallCheckFiles(), h.ListUninstallGuardFiles())
	for _, unit := range h.K3sUnitNames() {
		files = append(files, standby.DropInPath(unit, standby.KillallDropIn), standby.DropInPath(unit, standby.RoleDropIn),
			h.LastMarkerCheck(unit).Path, standby.LastRoleGuardPath(unit))
		if h.ReadTwin(unit) != "" {
			files = append(files, path.Join(standby.LocalUnitDir, unit))
		}
	}
	return files
}

// listStayingFiles returns the leftovers that K3s needs in its role, in the order in which to write them.
// hasEtcd says that K3s's server keeps its embedded etcd.
func (h Host) listStayingFiles(ctx context.Context, m *manifest.Manifest, d Departure, hasEtcd bool) ([]standby.ShippedFile, error) {
	files, err := h.renderTokenScript(ctx, d)
	if err != nil {
		return nil, err
	}
	r, dropIn := d.Role, "" // of the unit that goes on
	if len(files) > 0 {
		dropIn = runsTokenScript
	}

	if needsGuard := r.IsTwin || r.Moved && hasEtcd; needsGuard && h.IsInstalled(r.Other) {
		check, wants := h.renderUninstallCheck(ctx, r), ""
		if len(check) > 0 {
			wants = wantsUninstallCheck
		}
		markers := []standby.ShippedFile{{Path: h.MarkerFile(), Content: standby.MarkerText}, {Path: witnessFile, Content: witnessText}}
		files, dropIn = slices.Concat(files, markers, check, h.renderOtherRoleGuards(r, wants)), dropIn+wants
	}

	if r.IsTwin {
		twin, err := h.listTwinFiles(ctx, m, r, hasEtcd)
		if err != nil {
			return nil, err
		}
		files, dropIn = append(files, twin...), h.renderMarkerExpiry()+dropIn
	}

	if dropIn == "" {
		return files, nil
	}
	return append(files, standby.ShippedFile{Path: standby.DropInPath(r.Unit, standby.RoleDropIn), Content: dropIn}), nil
}

// listTwinFiles returns the twin, and what it needs. An older release has left the last one's guard in RoleDropIn, so
// write that drop-in afterwards.
func (h Host) listTwinFiles(ctx context.Context, m *manifest.Manifest, r standby.K3sRole, hasEtcd bool) ([]standby.ShippedFile, error) {
	twin := standby.ShippedFile{Path: path.Join(standby.LocalUnitDir, r.Unit), Content: h.ReadTwin(r.Unit)}
	current, _ := h.RenderTwin(ctx) // after an error the twin stays as it is
	if current.Unit == r.Unit && !h.isEdited(m, twin.Path) && h.CanRenewTwin(ctx, current) {
		twin = current.ShippedFile // an older release may have written it
	}
	files := append(h.KillallFiles(), h.LastMarkerCheck(r.Unit), twin)
	if r.Unit != h.ServerUnitName() || !hasEtcd {
		return files, nil
	}

	founding, err := h.renderFoundingGuard(ctx)
	return append(files, standby.ShippedFile{Path: standby.LastRoleGuardPath(r.Unit), Content: founding}), err
}

// renderMarkerExpiry returns the lines that delete a marker which has survived K3s's uninstall script.
func (h Host) renderMarkerExpiry() string {
	return h.FillK3sTemplate("left-marker.conf", "@WITNESS@", witnessFile)
}

// renderOtherRoleGuards returns the drop-ins that keep K3s from starting in the role that it does not have. more are
// further lines for that unit.
func (h Host) renderOtherRoleGuards(r standby.K3sRole, more string) []standby.ShippedFile {
	keepsRole := `test -e "$$data/suffrage-role"`
	first := "first set server: and token: in " + h.K3sConfigFile() + ", so that K3s joins the cluster"
	file := "$$data/server/db/etcd/member"

	if r.Unit == h.ServerUnitName() {
		first = "first remove the etcd member of this host while the others keep a quorum, and give the agent a present server"
		file = filepath.Join(h.K3s.ConfigDir, "*suffrage*.yaml") // K3s's agent does not start with a server's settings
	}

	// The server's settings count too, because a disk that a script mounts late hides the marker.
	uninstallDeletesSettings := strings.HasPrefix(h.K3s.ConfigDir, uninstalledDir+"/")
	if r.Unit == h.ServerUnitName() && uninstallDeletesSettings {
		keepsRole += ` || test -e "` + filepath.Join(h.K3s.ConfigDir, "99-suffrage.yaml") + `"`
	}

	dropIn := standby.DropInPath(r.Other, standby.RoleDropIn)
	condition := h.renderMarkerExpiry() + more + h.FillK3sTemplate("left-other.conf",
		"@PRESENT@", r.Unit, "@FIRST@", first, "@FILES@", "$$data/suffrage-role "+file, "@KEEPS_ROLE@", keepsRole)
	last := h.FillK3sTemplate("left-other-last.conf", "@KEEPS_ROLE@", keepsRole, "@DROP_IN@", dropIn)
	if !h.TakesLastDropIns() {
		return []standby.ShippedFile{{Path: dropIn, Content: condition + last}}
	}
	return []standby.ShippedFile{{Path: standby.LastRoleGuardPath(r.Other), Content: last}, {Path: dropIn, Content: condition}}
}

// renderFoundingGuard returns the lines that do the work of BeforeStart without Suffrage's program.
func (h Host) renderFoundingGuard(ctx context.Context) (string, error) {
	s, err := h.K3sServerSettings(ctx)
	token := "$$K3S_TOKEN$$K3S_TOKEN_FILE"
	if s.Last("token").From == k3sconfig.CommandLine || s.Last("token-file").From == k3sconfig.CommandLine {
		token = "on the command line"
	}
	return h.FillK3sTemplate("left-server.conf", "@TOKEN@", token), err
}

// planLeftovers plans to write the files that stay, and to remove the other leftovers. The actions in before have to
// precede the removal of the fence's drop-ins, and those in after have to follow systemd's reload.
func (h Host) planLeftovers(
	ctx context.Context, m *manifest.Manifest, d Departure, hasEtcd bool,
) (before, after []manifest.Action, err error) {
	r := d.Role
	staying, err := h.listStayingFiles(ctx, m, d, hasEtcd)
	if err != nil {
		return nil, nil, err
	}
	stays := map[string]bool{}
	before = h.PlanEndUninstallGuard(ctx)
	for _, unit := range h.K3sUnitNames() {
		if unit != r.Unit { // Restart= would start it once its guards are gone, or the marker is back
			before = append(before, h.PlanEndWaiting(ctx, unit)...)
		}
	}
	for _, f := range staying {
		mode := fs.FileMode(0o644)
		if f.Path == tokenScript { // a short token can be guessed from its digest
			mode = 0o600
		}
		before, stays[f.Path] = append(before, h.Files().PlanWriteWithMode(f.Path, f.Content, mode)...), true
	}
	if r.IsTwin {
		before = append(before, manifest.Note("leave "+path.Join(standby.LocalUnitDir, r.Unit)+", which runs K3s here"))
	}
	if stays[h.MarkerFile()] {
		before = append(before, manifest.Note("leave "+h.MarkerFile()+", which keeps K3s in its role until you uninstall K3s"))
	} else {
		before = append(before, h.Files().PlanDelete(h.MarkerFile())...)
	}

	for _, unit := range h.K3sUnitNames() {
		goesOn := unit == r.Unit && (r.IsTwin || h.IsInstalled(unit))
		if !goesOn {
			before = append(before, h.planDisableRole(ctx, m, unit)...)
		}
	}

	// Disabling K3s's unit removes the alias too, so this comes later.
	if stays[path.Join(standby.LocalUnitDir, standby.KillallUnit)] {
		after = append([]manifest.Action{h.PlanEnable(standby.KillallUnit)}, h.PlanStartWatcher(ctx)...)
	} else {
		before = append(before, h.planEndKillall()...)
	}

	if slices.ContainsFunc(listUninstallCheckFiles(), func(file string) bool { return stays[file] }) {
		after = append(after, h.planStartUninstallCheck())
	} else {
		before = append(before, h.planEndUninstallCheck(ctx)...)
	}

	for _, unit := range h.K3sUnitNames() {
		after = append(after, h.Files().PlanDelete(standby.RejectedTwinPath(unit))...)
		if twin := path.Join(standby.LocalUnitDir, unit); !stays[twin] {
			after = append(after, h.Files().PlanDelete(standby.TwinSecretsPath(unit))...)
		}
	}
	for _, file := range h.listLeftovers() {
		switch {
		case stays[file], file == h.MarkerFile():
		case h.isEdited(m, file):
			before = append(before, h.warnOfEdit(file))
		default:
			before = append(before, h.Files().PlanDelete(file)...)
		}
	}
	return before, after, nil
}

// planDisableRole plans to disable a unit of K3s that must not start at a boot.
func (h Host) planDisableRole(ctx context.Context, m *manifest.Manifest, unit string) []manifest.Action {
	if f, err := h.Systemd.File(ctx, host.Systemd{Name: unit, Data: h.Data}); err == nil && f.Enabled != "enabled" {
		return nil // the action reports an error
	}
	if m.HasChange(manifest.EnabledUnit, unit) {
		return []manifest.Action{h.planDisable(unit, "")}
	}
	return []manifest.Action{h.planDisable(unit, ", though it was enabled before: without the fence a boot would start K3s in both roles")}
}

// markedCondition matches the last condition of a drop-in, if it has the prefix "-".
var markedCondition = regexp.MustCompile(`(?s)^(.*\nExecCondition=)-`)

// isEdited reports whether the owner has changed a file since Prepare wrote it.
func (h Host) isEdited(m *manifest.Manifest, file string) bool {
	i := m.FindChange(manifest.WroteFile, file)
	text, err := manifest.ReadSmallFile(h.underRoot(file))
	if i < 0 || err != nil {
		return false
	}

	// left-other-last.conf marks that condition for a later K3s. That is no edit of the owner.
	isOnlyMarked := path.Base(file) == standby.RoleDropIn && !m.Changes[i].IsEditedSince(markedCondition.ReplaceAll(text, []byte("$1")))
	return m.Changes[i].IsEditedSince(text) && !isOnlyMarked
}

// isLeftover reports whether planLeftovers deals with a change, so that the manifest must not undo it.
func (h Host) isLeftover(c manifest.Change) bool {
	if h.K3s == nil {
		return false
	}
	if c.Kind == manifest.EnabledUnit {
		return c.Path == standby.KillallUnit || slices.Contains(h.K3sUnitNames(), c.Path)
	}
	wasTwin := c.Was != nil && standby.IsTwinText(c.Was.Content)
	return c.Kind == manifest.WroteFile && (wasTwin || slices.Contains(h.listLeftovers(), c.Path))
}

// planEndKillall plans to stop killallWatcher, and to remove the alias.
func (h Host) planEndKillall() []manifest.Action {
	if !h.exists(path.Join(standby.LocalUnitDir, standby.KillallUnit)) {
		return nil
	}
	units, disable := services.Units{Manager: h.Systemd}, h.planDisable(standby.KillallUnit, "")
	return []manifest.Action{{Description: disable.Description, Apply: func(ctx context.Context) error {
		if units.IsActive(ctx, standby.KillallWatcher) {
			if err := units.Do(ctx, host.JobStop, services.Watcher(standby.KillallWatcher)); err != nil {
				return err
			}
		}
		return disable.Apply(ctx)
	}}}
}
