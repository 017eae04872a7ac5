package leaving

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// A host leaves in its present role. What K3s needs of Suffrage's files for that role stays, until K3s is uninstalled.

// planK3sHandover plans what K3s's units need without Suffrage's drop-ins. The actions in before have to precede the
// removal of those, and the ones in after have to follow systemd's reload. hasEtcd says that K3s keeps its embedded etcd.
func (h Host) planK3sHandover(
	ctx context.Context, m *manifest.Manifest, d Departure, hasEtcd bool,
) (before, after []manifest.Action, err error) {
	if h.K3s == nil {
		return nil, nil, nil
	}
	units, after, err := h.planLeftovers(ctx, m, d, hasEtcd)
	if err != nil {
		return nil, nil, err
	}
	settings, err := h.planAgentHandover(ctx, d.Role)
	return slices.Concat(units, h.planAdditionsHandover(d), settings), after, err
}

// planK3sDataHandover plans what becomes of the carried settings and of a former server's data directory.
func (h Host) planK3sDataHandover(ctx context.Context, d Departure) []manifest.Action {
	if h.K3s == nil {
		return nil
	}
	return slices.Concat(h.planVariablesHandover(ctx, d), h.planCarriedHandover(ctx, d), h.noteServerSecrets(d.Role),
		h.planDataFenceHandover(d.Role))
}

// planAgentHandover plans a lasting settings file for K3s's agent, for when Suffrage stops writing one. The
// agent needs it if its settings come from the server's unit, or if K3s's files have keys that only a server
// knows.
func (h Host) planAgentHandover(ctx context.Context, r standby.K3sRole) ([]manifest.Action, error) {
	unit := h.K3s.AgentUnit
	file, dropIn := filepath.Join(filepath.Dir(h.K3s.ConfigDir), "agent.yaml"), standby.DropInPath(unit, guest.LeftDropIn)
	if r.IsNew || r.Unit != unit {
		return slices.Concat(h.Files().PlanDelete(dropIn), h.Files().PlanDelete(h.AgentVariablesFile())), nil
	}
	if !h.exists(standby.DropInPath(unit, standby.FenceDropIn)) {
		return nil, nil // an interrupted run has done this
	}

	own, ownErr := k3sconfig.ServersOwn(h.underRoot(h.K3s.ConfigDir))
	k, err := h.Guest(ctx)
	if err := cmp.Or(ownErr, err); err != nil {
		return nil, err
	}
	needsFile := len(own) > 0 || r.Moved || guest.HasLeft(h.Root, unit)
	switch ownFile, added := k.FindAgentsOwnFile(ctx); {
	case len(added) > 0:
		return []manifest.Action{h.planWarning("Before the K3s agent restarts, set %s in %s.", strings.Join(added, ", "), ownFile)}, nil
	case ownFile != "", !needsFile:
		return nil, nil
	}

	text, err := k.RenderAgentFile(ctx)
	if err != nil {
		return nil, err
	}
	if was, err := manifest.ReadFileState(h.underRoot(file)); err != nil || was != nil && !bytes.HasPrefix(was.Content, []byte(leftHeader)) {
		return nil, fmt.Errorf("the K3s agent needs settings of its own in %s, and that name is taken: move the file away", file)
	}

	// The drop-in outlasts K3s's uninstall script, so it only names a file that does not.
	return slices.Concat(
		h.Files().PlanWriteWithMode(file, leftHeader+string(text), 0o600),
		h.Files().PlanWrite(h.AgentVariablesFile(), leftHeader+"K3S_CONFIG_FILE="+file+"\n"),
		h.Files().PlanWrite(dropIn, leftHeader+"[Service]\nEnvironmentFile=-"+h.AgentVariablesFile()+"\n"),
		[]manifest.Action{h.planWarning("The K3s agent reads %s in place of %s. Change its settings there.", file, h.K3sConfigFile())},
	), nil
}

// leftHeader begins the files that stay.
const leftHeader = "# Written when this host left Suffrage's fleet. K3s's agent needs it. You may change it.\n"

// noteServerSecrets warns of what a K3s agent still has from its time as a server.
func (h Host) noteServerSecrets(r standby.K3sRole) []manifest.Action {
	dir := filepath.Join(h.K3s.DataDir, "server")
	if _, err := os.Stat(h.underRoot(filepath.Join(dir, "tls"))); err != nil || r.Other != h.ServerUnitName() {
		return nil
	}
	return []manifest.Action{h.planWarning("%s has the cluster's CA keys and old datastores. Delete tls, cred and db/etcd.* there.", dir)}
}

// planDataFenceHandover leaves the fence in K3s's data directory, with today's steps for lifting it. A new K3s server
// loses it, because the owner has confirmed that role.
func (h Host) planDataFenceHandover(r standby.K3sRole) []manifest.Action {
	dir, fence := h.underRoot(h.Datastore), datafence.Path(h.Datastore)
	switch {
	case !datafence.IsSet(dir):
		return nil
	case r.IsNew:
		return []manifest.Action{{Description: "remove " + fence, Apply: func(context.Context) error { return datafence.Lift(dir) }}}
	}
	say := "leave " + fence + ", which keeps K3s's server from founding a second cluster: its text says when to delete it"
	steps := h.renderFenceText(r)
	return []manifest.Action{{Description: say, Apply: func(context.Context) error { return datafence.Reword(dir, steps) }}}
}

// renderFenceText names only the units that the host keeps.
func (h Host) renderFenceText(r standby.K3sRole) string {
	server, fence := h.ServerUnitName(), datafence.Path(h.Datastore)
	switch {
	case r.Unit == server:
		return datafence.RenderText(server, "", fence)
	case !h.IsInstalled(server):
		server = ""
	}
	return datafence.RenderText(server, h.K3s.AgentUnit, fence, h.MarkerFile())
}

// planK3sCleanup plans to remove what Suffrage's agent wrote in K3s's folders. A server keeps that if it needs
// those settings.
func (h Host) planK3sCleanup(ctx context.Context, d Departure) (out []manifest.Action) {
	var files []string
	if h.keepsAddedSettings(d) {
		out = append(out, manifest.Note("leave "+filepath.Join(h.K3s.ConfigDir, "99-suffrage*.yaml")+": K3s's server needs them"))
	} else {
		ours, _ := filepath.Glob(h.underRoot(filepath.Join(h.K3s.ConfigDir, "99-suffrage*.yaml")))
		files = append(ours, h.underRoot(filepath.Join(h.K3s.DataDir, "suffrage")))
	}
	if kept, why := h.findNeededDropIn(ctx, d); kept != "" {
		files = slices.DeleteFunc(files, func(file string) bool { return file == h.underRoot(kept) })
		out = append(out, manifest.Note("leave "+kept+": "+why))
	}
	out = append(out, h.noteGoneServer(ctx, d)...)

	for _, file := range files {
		if _, err := os.Lstat(file); err == nil {
			out = append(out, manifest.Action{Description: "remove " + h.StripRoot(file), Apply: func(context.Context) error {
				return os.RemoveAll(file)
			}})
		}
	}
	return out
}

// findNeededDropIn returns Suffrage's drop-in if K3s needs that although the host does not keep all added settings.
func (h Host) findNeededDropIn(ctx context.Context, d Departure) (file, why string) {
	if !h.staysServer(d) {
		return h.findAgentsServer(ctx, d.Role),
			"it names a server for the K3s agent; delete it once " + h.K3sConfigFile() + " names a running server"
	}

	// After cluster readdress, etcd would have another address without its node-ip.
	keys := h.planRelease(ctx, d).Added
	if h.keepsAddedSettings(d) || len(keys) == 0 {
		return "", ""
	}
	return filepath.Join(h.K3s.ConfigDir, string(additions.DropIn)), "K3s's server needs it for " + strings.Join(keys, ", ")
}

// findAgentsServer returns Suffrage's drop-in if that points K3s's agent to a different server than the owner's settings.
// The owner's server may have lost its vote, and K3s forgets all others when that setting changes. An agent that reads
// agent.yaml needs the drop-in when the host joins again.
func (h Host) findAgentsServer(ctx context.Context, r standby.K3sRole) (file string) {
	if r.IsNew || r.Unit == "" || r.Unit != h.K3s.AgentUnit {
		return ""
	}
	if u, err := h.ReadK3sUnit(ctx, host.Systemd{Name: r.Unit, Data: h.Data, Behind: true}); err == nil { // K3s may be uninstalled
		file, _ = u.OwnOverride(h.K3s.ConfigDir, "server") // K3s does not start with unreadable settings either
	}
	return file
}

// noteStepDown says how the owner ends a step down, because no controller will.
func (h Host) noteStepDown() []manifest.Action {
	if !host.SteppedDown(h.underRoot(h.K3s.ConfigDir)) {
		return nil
	}
	return []manifest.Action{h.planWarning("K3s stays etcd-only. For a full server, delete %s if it exists, "+
		"and run: %s; if the Node is cordoned, run: %s",
		filepath.Join(h.K3s.ConfigDir, "99-suffrage-grade.yaml"), advice.Sudo("systemctl restart %s", h.ServerUnitName()),
		advice.Run("kubectl uncordon %s", h.Entry.Name))}
}

// planKeepOwnersLines plans to take Suffrage's lines out of a drop-in of K3s that the owner has edited. They would keep K3s
// from starting once the fence or the settings are gone.
func (h Host) planKeepOwnersLines(file string, now manifest.FileState) []manifest.Action {
	var kept []byte
	for line := range bytes.Lines(now.Content) {
		isOurs := slices.ContainsFunc([]string{"suffrage", "SUFFRAGE_", h.Data}, func(word string) bool {
			return bytes.Contains(line, []byte(word))
		})
		if !isOurs {
			kept = append(kept, line...)
		}
	}

	out := h.Files().PlanWriteWithMode(file, string(kept), now.Mode)
	for i := range out {
		out[i].Description = "take Suffrage's lines out of " + file + ", and leave yours"
	}
	return out
}
