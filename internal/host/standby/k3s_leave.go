package standby

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/host/guest"
	"suffrage/membership/host"
)

// A host leaves in its present role: as K3s's agent if it is fenced, and otherwise as a server. What
// K3s needs of Suffrage's files for that role stays, and is the owner's from then on.

// CheckRoleSettled refuses while this host is between K3s's two roles.
func (h Host) CheckRoleSettled(ctx context.Context) error {
	running, _, err := h.isServerRunning(ctx)
	if err != nil {
		return err
	}
	s, err := h.readStanding()
	if err == nil && s.Fence != "" && (running || s.Datastore) {
		return advice.Errorf("%s is losing its vote, and K3s is still a server there: wait until the operation has ended: %s",
			h.Entry.Name, advice.Run("suffrage operations list"))
	}
	return err
}

// k3sRole is how K3s goes on without Suffrage.
type k3sRole struct {
	// unit goes on, and other must not start any more. Both are empty without K3s.
	unit, other string
	// isTwin says that Prepare wrote unit.
	isTwin bool
	// moved says that Suffrage gave the host this role.
	moved bool
}

// presentRole returns whether K3s goes on as a server or as an agent when the host leaves the fleet.
func (h Host) presentRole() (k3sRole, error) {
	if h.K3s == nil {
		return k3sRole{}, nil
	}
	s, err := h.readStanding()
	r := k3sRole{unit: h.K3s.AgentUnit, other: h.serverUnitName()}
	if h.keepsK3sRole() && s.Fence == "" {
		r.unit, r.other = r.other, r.unit
	}
	hasOther := r.other != "" && h.findInstalledUnit(r.other) != "" // with neither unit K3s was uninstalled
	r.isTwin = r.unit != "" && hasOther && h.findInstalledUnit(r.unit) == ""
	r.moved = r.isTwin || s.Role == host.Voter || s.Role == host.Standby && hasOther
	return r, err
}

// needsFile reports whether a file that Prepare wrote is the unit in which K3s goes on, and so has to stay.
func (r k3sRole) needsFile(file string) bool {
	return r.isTwin && file == path.Join(byHand.unitDir, r.unit)
}

// planAgentHandover plans a lasting settings file for K3s's agent, for when Suffrage stops writing one. The
// agent needs it if its settings come from the server's unit, or if K3s's files have keys that only a server
// knows.
func (h Host) planAgentHandover(ctx context.Context, r k3sRole) ([]action, error) {
	dropIns := path.Join(dropInDir, r.unit+".d")
	if _, err := os.Stat(h.underRoot(path.Join(dropIns, "suffrage.conf"))); err != nil || r.unit != h.K3s.AgentUnit {
		return nil, nil // it is a server, or an interrupted run has done this
	}
	own, ownErr := host.ServersOwn(h.underRoot(h.K3s.ConfigDir))
	k, err := h.Guest(ctx)
	if err := cmp.Or(ownErr, err); err != nil {
		return nil, err
	}
	switch file, added := k.FindAgentsOwnFile(ctx); {
	case len(added) > 0:
		return []action{noteAction("leave " + file + " as it is; before K3s's agent restarts, set there: " + strings.Join(added, ", "))}, nil
	case file != "", len(own) == 0 && !r.moved:
		return nil, nil
	}
	text, err := k.RenderAgentFile(ctx)
	if err != nil {
		return nil, err
	}
	file, dropIn := filepath.Join(filepath.Dir(h.K3s.ConfigDir), "agent.yaml"), path.Join(dropIns, guest.LeftDropIn)
	if was, err := readFileState(h.underRoot(file)); err != nil || was != nil && !bytes.HasPrefix(was.Content, []byte(leftHeader)) {
		return nil, fmt.Errorf("K3s's agent needs settings of its own in %s, and that name is taken: move the file away", file)
	}
	write := func(file, text string, mode os.FileMode) func(context.Context) error {
		return func(context.Context) error {
			return replaceFile(h.underRoot(file), []byte(leftHeader+text), fileState{Mode: mode, UID: os.Geteuid(), GID: os.Getegid()})
		}
	}
	return []action{
		{change{}, fmt.Sprintf("write %s: %s reads it in place of %s from now on", file, r.unit, h.k3sConfigFile()), write(file, string(text), 0o600)},
		{change{}, "write " + dropIn, write(dropIn, "[Service]\nEnvironment=K3S_CONFIG_FILE="+file+"\n", 0o644)},
	}, nil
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

// noteDataFence says how the owner can run K3s's server here again.
func (h Host) noteDataFence() []action {
	if !datafence.IsSet(h.underRoot(h.Datastore)) {
		return nil
	}
	return []action{noteAction("leave " + datafence.Path(h.Datastore) +
		", which keeps K3s's server from founding a second cluster: its text says when to delete it")}
}

// planCarriedHandover leaves the carried settings to a server. Any other host loses them, because they have
// secrets, and K3s's agent does not start with them.
func (h Host) planCarriedHandover(r k3sRole) []action {
	k := &host.K3s{Config: h.underRoot(h.K3s.ConfigDir), DataDir: h.underRoot(h.K3s.DataDir)}
	switch paths := h.stripRoot(strings.Join(k.CarriedPaths(), " and ")); {
	case paths == "":
		return nil
	case r.unit == h.serverUnitName():
		return []action{noteAction("leave " + paths + ": K3s's server needs them, and they override " + h.k3sConfigFile())}
	default:
		return []action{{change{}, "remove " + paths + ", and the carried manifests", func(context.Context) error { return k.RemoveCarried() }}}
	}
}

// planK3sCleanup plans to remove Suffrage's kubeconfig, and what its agent wrote in K3s's folders. A server that
// got its vote from Suffrage keeps the latter, because it needs those settings.
func (h Host) planK3sCleanup(ctx context.Context, r k3sRole) (out []action) {
	files := []string{h.underRoot(filepath.Join(Kept(h.Data), "kubeconfig"))}
	if r.moved && r.unit == h.serverUnitName() {
		out = append(out, noteAction("leave "+filepath.Join(h.K3s.ConfigDir, "99-suffrage*.yaml")+": K3s's server needs them"))
	} else {
		ours, _ := filepath.Glob(h.underRoot(filepath.Join(h.K3s.ConfigDir, "99-suffrage*.yaml")))
		files = append(append(files, ours...), h.underRoot(filepath.Join(h.K3s.DataDir, "suffrage")))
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
	if r.unit == "" || r.unit != h.K3s.AgentUnit {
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
