package standby

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/host/guest"
	"suffrage/membership/host"
)

// K3s's uninstall script knows nothing of the units and drop-ins that Suffrage leaves, but it empties K3s's data
// directory. So each of them depends on a file there, and has no effect on a later K3s. The marker is neither in
// server/db, which a restore deletes, nor in /etc/rancher/k3s, which playbooks empty.
//
// The manifest does not decide what stays. An earlier fleet may have left these files, and they outlast the manifest.

const (
	// markerName is the marker's name in K3s's data directory.
	markerName = "suffrage-role"
	markerText = "Suffrage's units and drop-ins for K3s have effect only while this file exists.\n" +
		"K3s's uninstall script deletes it. Do not delete it unless K3s's journal says so.\n"

	// agentVariablesName is the file in K3s's data directory that names the settings of K3s's agent after a leave.
	agentVariablesName = "suffrage-agent.env"

	// roleDropIn guards a unit of K3s after a leave.
	roleDropIn = "suffrage-role.conf"
)

func (h Host) markerFile() string { return filepath.Join(h.K3s.DataDir, markerName) }

func (h Host) agentVariablesFile() string { return filepath.Join(h.K3s.DataDir, agentVariablesName) }

// k3sUnitNames returns the units of K3s's roles.
func (h Host) k3sUnitNames() []string {
	return slices.DeleteFunc([]string{h.serverUnitName(), h.K3s.AgentUnit}, func(unit string) bool { return unit == "" })
}

func dropInPath(unit, name string) string { return path.Join(dropInDir, unit+".d", name) }

// insertMarker adds the marker to the actions that write Prepare's files. It precedes the twin, which needs it. It
// follows the fence's drop-ins and the end of an earlier leave's guards, because it gives all leftovers their effect again.
func (h Host) insertMarker(files []action) []action {
	marker, twin := h.planEndLeftGuards(), h.k3sTwin()
	if twin.unit == "" {
		return append(files, marker...)
	}
	marker = append(marker, h.planWrite(h.markerFile(), markerText)...)

	at := slices.IndexFunc(files, func(a action) bool { return a.Path == twin.path })
	if at < 0 {
		at = len(files)
	}
	return slices.Insert(files, at, marker...)
}

// lacksMarker reports whether a unit is a twin that would not start. Those of older releases need no marker.
func (h Host) lacksMarker(unit string) bool {
	return strings.Contains(h.readTwin(unit), markerName) && !h.exists(h.markerFile())
}

// checkMarker names a twin that would not start.
func (h Host) checkMarker() []Check {
	twin := h.k3sTwin().unit
	if !h.lacksMarker(twin) {
		return nil
	}
	return []Check{missing("k3s", twin+" does not start without "+h.markerFile(), prepareCommand.String())}
}

// listLeftovers returns the files of K3s's units that may outlast Suffrage, whether they exist or not. The marker comes
// first, because the others have no effect without it.
func (h Host) listLeftovers() []string {
	if h.K3s == nil {
		return nil
	}
	files := []string{h.markerFile(), path.Join(byHand.unitDir, killallUnit), path.Join(byHand.unitDir, killallWatcher)}
	for _, unit := range h.k3sUnitNames() {
		files = append(files, dropInPath(unit, killallDropIn), dropInPath(unit, roleDropIn))
		if h.readTwin(unit) != "" {
			files = append(files, path.Join(byHand.unitDir, unit))
		}
	}
	return files
}

// listStayingFiles returns the leftovers that K3s needs in its role, in the order in which to write them.
// hasEtcd says that K3s's server keeps its embedded etcd.
func (h Host) listStayingFiles(ctx context.Context, r k3sRole, hasEtcd bool) ([]shippedFile, error) {
	needsGuard := r.isTwin || r.moved && hasEtcd
	if !needsGuard || !h.isInstalled(r.other) {
		return nil, nil
	}
	files := []shippedFile{{path: h.markerFile(), content: markerText}, h.renderOtherRoleGuard(r)}
	if !r.isTwin {
		return files, nil
	}

	twin := shippedFile{path: path.Join(byHand.unitDir, r.unit), content: h.readTwin(r.unit)}
	if current := h.k3sTwin(); current.unit == r.unit && !strings.Contains(twin.content, markerName) {
		twin = current // an older release wrote it
	}
	files = slices.Concat(files, h.killallFiles(), []shippedFile{twin})
	if r.unit != h.serverUnitName() || !hasEtcd {
		return files, nil
	}

	guard, err := h.renderFoundingGuard(ctx)
	return append(files, guard), err
}

// renderOtherRoleGuard returns the drop-in that keeps K3s from starting in the role that it does not have.
func (h Host) renderOtherRoleGuard(r k3sRole) shippedFile {
	// K3s's agent does not start with a server's settings.
	first := "first remove the etcd member of this host while the others keep a quorum, and give the agent a present server"
	files := h.markerFile() + " " + filepath.Join(h.K3s.ConfigDir, "*suffrage*.yaml")
	if r.other == h.serverUnitName() {
		first = "first set server: and token: in " + h.k3sConfigFile() + ", so that K3s joins the cluster"
		files = h.markerFile() + " " + datafence.Path(h.Datastore)
	}
	fill := strings.NewReplacer(usualK3sDataDir, h.K3s.DataDir, "@PRESENT@", r.unit, "@FIRST@", first, "@FILES@", files)
	return shippedFile{path: dropInPath(r.other, roleDropIn), content: fill.Replace(readEmbedded("k3s/left-other.conf"))}
}

// renderFoundingGuard returns the drop-in that does the work of BeforeStart without Suffrage's program.
func (h Host) renderFoundingGuard(ctx context.Context) (shippedFile, error) {
	s, err := h.K3sServerSettings(ctx)
	if err != nil {
		return shippedFile{}, err
	}
	token := "$$K3S_TOKEN$$K3S_TOKEN_FILE"
	if s.Last("token").From == host.CommandLine || s.Last("token-file").From == host.CommandLine {
		token = "on the command line"
	}
	fill := strings.NewReplacer(usualK3sDataDir, h.K3s.DataDir, "@CONFIG@", h.k3sConfigFile(), "@TOKEN@", token)
	return shippedFile{path: dropInPath(h.serverUnitName(), roleDropIn), content: fill.Replace(readEmbedded("k3s/left-server.conf"))}, nil
}

// planLeftovers plans to write the files that stay, and to remove the other leftovers. The actions in before have to
// precede the removal of the fence's drop-ins, and those in after have to follow systemd's reload.
func (h Host) planLeftovers(ctx context.Context, m *manifest, r k3sRole, hasEtcd bool) (before, after []action, err error) {
	staying, err := h.listStayingFiles(ctx, r, hasEtcd)
	if err != nil {
		return nil, nil, err
	}
	stays := map[string]bool{}
	for _, f := range staying {
		before, stays[f.path] = append(before, h.planWrite(f.path, f.content)...), true
	}
	if r.isTwin {
		before = append(before, noteAction("leave "+path.Join(byHand.unitDir, r.unit)+", which runs K3s here"))
	}
	if stays[h.markerFile()] {
		before = append(before, noteAction("leave "+h.markerFile()+", which keeps K3s in its role until you uninstall K3s"))
	} else {
		before = append(before, h.planDelete(h.markerFile())...)
	}

	for _, unit := range h.k3sUnitNames() {
		goesOn := unit == r.unit && (r.isTwin || h.isInstalled(unit))
		if !goesOn {
			before = append(before, h.planDisableRole(ctx, m, unit)...)
		}
	}

	// Disabling K3s's unit removes the alias too, so this comes later.
	if stays[path.Join(byHand.unitDir, killallUnit)] {
		after = append([]action{h.planEnable(killallUnit)}, h.planStartWatcher(ctx)...)
	} else {
		before = append(before, h.planEndKillall()...)
	}

	for _, file := range h.listLeftovers() {
		switch {
		case stays[file], file == h.markerFile():
		case h.isEdited(m, file):
			before = append(before, noteAction("leave "+file+", which was changed since"))
		default:
			before = append(before, h.planDelete(file)...)
		}
	}
	return before, after, nil
}

// planDisableRole plans to disable a unit of K3s that must not start at a boot.
func (h Host) planDisableRole(ctx context.Context, m *manifest, unit string) []action {
	if f, err := h.Systemd.File(ctx, host.Systemd{Name: unit, Data: h.Data}); err == nil && f.Enabled != "enabled" {
		return nil // the action reports an error
	}
	if m.hasChange(enabledUnit, unit) {
		return []action{h.planDisable(unit, "")}
	}
	return []action{h.planDisable(unit, ", though it was enabled before: without the fence a boot would start K3s in both roles")}
}

// isEdited reports whether the owner has changed a file since Prepare wrote it.
func (h Host) isEdited(m *manifest, file string) bool {
	i := m.findChange(wroteFile, file)
	text, err := readSmallFile(h.underRoot(file))
	return i >= 0 && err == nil && m.Changes[i].isEditedSince(text)
}

// isLeftover reports whether planLeftovers deals with a change, so that the manifest must not undo it.
func (h Host) isLeftover(c change) bool {
	if h.K3s == nil {
		return false
	}
	if c.Kind == enabledUnit {
		return c.Path == killallUnit || slices.Contains(h.k3sUnitNames(), c.Path)
	}
	wasTwin := c.Was != nil && isTwinText(c.Was.Content)
	return c.Kind == wroteFile && (wasTwin || slices.Contains(h.listLeftovers(), c.Path))
}

// planEndLeftGuards plans to end what an earlier leave has written. The actions must follow the fence's drop-ins, which
// decide K3s's role from then on.
func (h Host) planEndLeftGuards() (out []action) {
	if h.K3s == nil || h.inContainer() {
		return nil
	}
	for _, unit := range h.k3sUnitNames() {
		out = append(out, h.planDelete(dropInPath(unit, roleDropIn))...)
	}
	// The file itself stays, because it shows that the agent's settings come from the server's.
	if guest.HasLeft(h.Root, h.K3s.AgentUnit) && h.exists(h.agentVariablesFile()) {
		out = append(out, h.planWrite(h.agentVariablesFile(), "# This host is in a fleet, so Suffrage writes the agent's settings.\n")...)
	}
	return out
}

// planWrite plans to write a file that the manifest does not record, unless it has that text already.
func (h Host) planWrite(file, text string) []action { return h.planWriteWithMode(file, text, 0o644) }

func (h Host) planWriteWithMode(file, text string, mode fs.FileMode) []action {
	at := h.underRoot(file)
	if was, err := readSmallFile(at); err == nil && string(was) == text {
		return nil
	}
	return []action{{change{}, "write " + file, func(context.Context) error {
		if err := durable.MkdirPublic(filepath.Dir(at)); err != nil {
			return err
		}
		return replaceFile(at, []byte(text), fileState{Mode: mode, UID: os.Geteuid(), GID: os.Getegid()})
	}}}
}

// planDelete plans to remove a file, if it exists.
func (h Host) planDelete(file string) []action {
	if !h.exists(file) {
		return nil
	}
	return []action{{change{}, "remove " + file, func(context.Context) error {
		if err := os.Remove(h.underRoot(file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return durable.Sync(filepath.Dir(h.underRoot(file)))
	}}}
}
