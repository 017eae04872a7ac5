package standby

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
	"suffrage/membership/host"
)

// A host leaves in its present role. What K3s needs of Suffrage's files for that role stays, until K3s is uninstalled.

// planK3sHandover plans what K3s's units need without Suffrage's drop-ins. The actions in before have to precede the
// removal of those, and the ones in after have to follow systemd's reload. hasEtcd says that K3s keeps its embedded etcd.
func (h Host) planK3sHandover(ctx context.Context, m *manifest, r k3sRole, hasEtcd bool) (before, after []action, err error) {
	if h.K3s == nil {
		return nil, nil, nil
	}
	units, after, err := h.planLeftovers(ctx, m, r, hasEtcd)
	if err != nil {
		return nil, nil, err
	}
	settings, err := h.planAgentHandover(ctx, r)
	return slices.Concat(units, h.planAdditionsHandover(r), settings), after, err
}

// planK3sDataHandover plans what becomes of the carried settings and of a former server's data directory.
func (h Host) planK3sDataHandover(r k3sRole) []action {
	if h.K3s == nil {
		return nil
	}
	return slices.Concat(h.planCarriedHandover(r), h.noteServerSecrets(r), h.planDataFenceHandover(r))
}

// planAgentHandover plans a lasting settings file for K3s's agent, for when Suffrage stops writing one. The
// agent needs it if its settings come from the server's unit, or if K3s's files have keys that only a server
// knows.
func (h Host) planAgentHandover(ctx context.Context, r k3sRole) ([]action, error) {
	unit := h.K3s.AgentUnit
	file, dropIn := filepath.Join(filepath.Dir(h.K3s.ConfigDir), "agent.yaml"), dropInPath(unit, guest.LeftDropIn)
	if r.isNew || r.unit != unit {
		return slices.Concat(h.planDelete(dropIn), h.planDelete(h.agentVariablesFile())), nil
	}
	if !h.exists(dropInPath(unit, fenceDropIn)) {
		return nil, nil // an interrupted run has done this
	}

	own, ownErr := host.ServersOwn(h.underRoot(h.K3s.ConfigDir))
	k, err := h.Guest(ctx)
	if err := cmp.Or(ownErr, err); err != nil {
		return nil, err
	}
	needsFile := len(own) > 0 || r.moved || guest.HasLeft(h.Root, unit)
	switch ownFile, added := k.FindAgentsOwnFile(ctx); {
	case len(added) > 0:
		return []action{noteAction("leave " + ownFile + " as it is; before K3s's agent restarts, set there: " + strings.Join(added, ", "))}, nil
	case ownFile != "", !needsFile:
		return nil, nil
	}

	text, err := k.RenderAgentFile(ctx)
	if err != nil {
		return nil, err
	}
	if was, err := readFileState(h.underRoot(file)); err != nil || was != nil && !bytes.HasPrefix(was.Content, []byte(leftHeader)) {
		return nil, fmt.Errorf("K3s's agent needs settings of its own in %s, and that name is taken: move the file away", file)
	}

	// The drop-in outlasts K3s's uninstall script, so it only names a file that does not.
	return slices.Concat(
		h.planWriteWithMode(file, leftHeader+string(text), 0o600),
		h.planWrite(h.agentVariablesFile(), leftHeader+"K3S_CONFIG_FILE="+file+"\n"),
		h.planWrite(dropIn, leftHeader+"[Service]\nEnvironmentFile=-"+h.agentVariablesFile()+"\n"),
		[]action{noteAction(fmt.Sprintf("leave %s: %s reads it in place of %s from now on", file, unit, h.k3sConfigFile()))},
	), nil
}

// leftHeader begins the files that stay.
const leftHeader = "# Written when this host left Suffrage's fleet. K3s's agent needs it. You may change it.\n"

// noteServerSecrets warns of what a K3s agent still has from its time as a server.
func (h Host) noteServerSecrets(r k3sRole) []action {
	dir := filepath.Join(h.K3s.DataDir, "server")
	if _, err := os.Stat(h.underRoot(filepath.Join(dir, "tls"))); err != nil || r.other != h.serverUnitName() {
		return nil
	}
	return []action{noteAction(fmt.Sprintf("leave %s, which has the cluster's CA keys, its token and old datastores: "+
		"K3s's agent needs at most the token, so delete tls, cred and db/etcd.* there", dir))}
}

// planDataFenceHandover leaves the fence in K3s's data directory, with today's steps for lifting it. A new K3s server
// loses it, because the owner has confirmed that role.
func (h Host) planDataFenceHandover(r k3sRole) []action {
	dir, fence := h.underRoot(h.Datastore), datafence.Path(h.Datastore)
	switch {
	case !datafence.IsSet(dir):
		return nil
	case r.isNew:
		return []action{{change{}, "remove " + fence, func(context.Context) error { return datafence.Lift(dir) }}}
	}
	say := "leave " + fence + ", which keeps K3s's server from founding a second cluster: its text says when to delete it"
	steps := datafence.RenderText(h.serverUnitName(), h.K3s.AgentUnit, fence, h.markerFile())
	return []action{{change{}, say, func(context.Context) error { return datafence.Reword(dir, steps) }}}
}

// planCarriedHandover leaves the carried settings to a server. Any other host loses them, because they have
// secrets, and K3s's agent does not start with them.
func (h Host) planCarriedHandover(r k3sRole) []action {
	k := &host.K3s{Config: h.underRoot(h.K3s.ConfigDir), DataDir: h.underRoot(h.K3s.DataDir)}
	switch paths := h.stripRoot(strings.Join(k.CarriedPaths(), " and ")); {
	case paths == "":
		return nil
	case r.unit == h.serverUnitName() && !r.isNew:
		return []action{noteAction("leave " + paths + ": K3s's server needs them, and they override " + h.k3sConfigFile())}
	default:
		return []action{{change{}, "remove " + paths + ", and the carried manifests", func(context.Context) error { return k.RemoveCarried() }}}
	}
}

// planK3sCleanup plans to remove what Suffrage's agent wrote in K3s's folders. A server that got its vote from
// Suffrage keeps that, because it needs those settings.
func (h Host) planK3sCleanup(ctx context.Context, r k3sRole) (out []action) {
	var files []string
	if r.moved && r.unit == h.serverUnitName() {
		out = append(out, noteAction("leave "+filepath.Join(h.K3s.ConfigDir, "99-suffrage*.yaml")+": K3s's server needs them"))
	} else {
		ours, _ := filepath.Glob(h.underRoot(filepath.Join(h.K3s.ConfigDir, "99-suffrage*.yaml")))
		files = append(ours, h.underRoot(filepath.Join(h.K3s.DataDir, "suffrage")))
	}
	if kept := h.findAgentsServer(ctx, r); kept != "" {
		files = slices.DeleteFunc(files, func(file string) bool { return file == h.underRoot(kept) })
		out = append(out, noteAction("leave "+kept+": it names a server for K3s's agent; delete it once "+h.k3sConfigFile()+" names a running server"))
	}
	for _, file := range files {
		if _, err := os.Lstat(file); err == nil {
			out = append(out, action{change{}, "remove " + h.stripRoot(file), func(context.Context) error { return os.RemoveAll(file) }})
		}
	}
	return out
}

// findAgentsServer returns Suffrage's drop-in if that points K3s's agent to a different server than the owner's settings.
// The owner's server may have lost its vote, and K3s forgets all others when that setting changes. An agent that reads
// agent.yaml needs the drop-in when the host joins again.
func (h Host) findAgentsServer(ctx context.Context, r k3sRole) (file string) {
	if r.isNew || r.unit == "" || r.unit != h.K3s.AgentUnit {
		return ""
	}
	if u, err := h.readK3sUnit(ctx, host.Systemd{Name: r.unit, Data: h.Data, Behind: true}); err == nil { // K3s may be uninstalled
		file, _ = u.OwnOverride(h.K3s.ConfigDir, "server") // K3s does not start with unreadable settings either
	}
	return file
}

// noteStepDown says how the owner ends a step down, because no controller will.
func (h Host) noteStepDown() []action {
	if !host.SteppedDown(h.underRoot(h.K3s.ConfigDir)) {
		return nil
	}
	return []action{noteAction(fmt.Sprintf("leave K3s etcd-only. For a full server, delete %s if it is still there, and run: %s; if the Node is cordoned, run: %s",
		filepath.Join(h.K3s.ConfigDir, "99-suffrage-grade.yaml"), advice.Sudo("systemctl restart %s", h.serverUnitName()), advice.Run("kubectl uncordon %s", h.Entry.Name)))}
}

// noteAction returns an action that only prints a text.
func noteAction(text string) action {
	return action{change{}, text, func(context.Context) error { return nil }}
}
