package install

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/procedure"
	"suffrage/internal/host/container"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/sockets"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/view"
	"suffrage/membership/host"
)

// findK3s returns the K3s that runs here, or nil. A server without an etcd of its own also gives nil:
// Suffrage can run an etcd for it.
func (e *Installer) findK3s(ctx context.Context) (*localk3s.Installation, error) {
	if container.Inside() && !e.HasConfig {
		if err := procedure.Wait(ctx, e.Progress, containerStartTimeout, e.whyK3sIsNotReady); err != nil {
			return nil, err
		}
	}
	k, err := e.Finder.Find(ctx)
	isNew := !e.Restoring && !durable.Exists(e.Settings.HostList().List) // a restore and standby check have their own advice
	switch {
	case k != nil && k.Fault != nil: // New reports it
		return k, err
	case k != nil && k.EtcdDisabledIn != "" && isNew:
		return nil, refuseWithoutEtcd(k)
	case err == nil && container.Inside() && (k == nil || k.Role == k3sconfig.ServerRole && !k.RunsEtcd):
		return nil, errContainerWithoutEtcd
	case err != nil, k == nil, k.Role == k3sconfig.ServerRole && !k.RunsEtcd:
		return nil, err
	case k.RunsEtcd:
		return k, k.ReadMembers(ctx)
	}
	return k, nil
}

// tryK3sStart refuses a new host whose K3s would not start again with Suffrage's drop-ins, or would get other settings.
func (e *Installer) tryK3sStart(ctx context.Context) error {
	s := e.Settings
	if e.K3s == nil || durable.Exists(s.HostList().List) { // in a fleet, a fence may be in order
		return nil
	}
	if !e.HasConfig {
		s = e.K3s.ApplyTo(s)
	}
	s.Complete()
	h := machine.NewStandby(s, nil)
	h.Root, h.Systemd = e.Finder.Root, e.Finder.Systemd
	var err error
	if e.K3s.RunsEtcd {
		err = h.TryStart(ctx)
	}
	if err == nil && h.K3s != nil && (e.K3s.RunsEtcd || h.K3s.AgentUnit == e.K3s.Unit) {
		var k guest.K3s
		if k, err = h.Guest(ctx); err == nil {
			err = k.CheckInstall(ctx, e.K3s.RunsEtcd)
		}
	}
	if err != nil {
		return fmt.Errorf("nothing was changed on %s: %w; then run the same command again", s.Host, err)
	}
	return nil
}

// CheckK3sServer refuses a host on which init cannot start a fleet for K3s's etcd. Otherwise it switches the settings
// to that K3s.
func (e *Installer) CheckK3sServer() error {
	switch {
	case e.K3s == nil:
		return fmt.Errorf("%s has flavour: k3s, and K3s does not run on this host: start it, then run the same command again", e.Config)
	case !e.K3s.RunsEtcd:
		return advice.Errorf("on this host K3s runs as an agent, without etcd: run '%s' on a K3s server. It prints the line for this host",
			advice.Sudo("suffrage init").There())
	case e.Voters != 0:
		return config.Invalid(errors.New("K3s runs etcd here, and its votes stay as they are: leave --voters out"))
	}
	if e.K3s.APIDisabledIn != "" && !durable.Exists(e.Settings.HostList().List) {
		return refuseWithoutAPIServer(e.K3s)
	}
	if _, err := os.Stat(e.Settings.HostList().Roster); err == nil {
		return fmt.Errorf("%s is in a fleet that was set up by hand, and that fleet keeps working. To make one that hosts join with one line, move %s and %s away on every host, then run the same command again",
			e.Settings.Host, e.Settings.HostList().Roster, e.Config)
	}
	return e.useK3s()
}

// previewPrepare is what Prepare would do on a host with K3s that is on no list yet.
func (e *Installer) previewPrepare(ctx context.Context) []string {
	h := machine.NewStandby(e.Settings, nil)
	h.K3s.Voters = e.K3s.OtherServers
	did, err := h.Prepare(ctx, true)
	if err != nil {
		return []string{"install the services (to see more: " + err.Error() + ")"}
	}
	return did
}

// explainOwnEtcd tells the owner about any K3s on a host on which init starts Suffrage's own etcd.
// It refuses if K3s seems to have an etcd, because both need the same ports. With a settings file
// the owner has chosen the flavour and the ports.
func (e *Installer) explainOwnEtcd(ctx context.Context) error {
	const own = " Suffrage starts a separate etcd, and moves only the votes of that one."
	root, usual := e.Finder.Root, distro.K3s.Paths
	k, _ := e.Finder.Find(ctx) // New has reported the error, unless there is a settings file
	note := ""
	switch {
	case k != nil && (k.RunsEtcd || k.Role == k3sconfig.AgentRole):
		note = fmt.Sprintf("K3s runs here as %s, but %s does not have flavour: k3s.%s To manage K3s's etcd, move that file away and run init on a K3s server.", k.Unit, e.Config, own)
	case k != nil && k.SQLite:
		note = fmt.Sprintf("K3s runs here as %s, and keeps its data in SQLite.%s To move K3s's data there afterwards, run: %s",
			k.Unit, own, advice.Sudo("suffrage cluster adopt").There())
	case k != nil:
		note = fmt.Sprintf("K3s runs here as %s, without an etcd of its own.%s To let K3s use it, see docs/6-other/endpoint.md.", k.Unit, own)
	case !e.HasConfig && durable.Exists(root, usual.Datastore(), "name"):
		return fmt.Errorf("nothing was changed: K3s has an etcd on %s, but no systemd service runs 'k3s server'\n%s\n%s", e.Settings.Host,
			view.Wrap("→ Start K3s with systemd, without a shell or script in ExecStart=. Then run the same command again.", "  "),
			view.Wrap("→ If that cluster is gone for good, move "+usual.Datastore()+" aside.", "  "))
	case durable.Exists(root, usual.DataDir), durable.Exists(root, filepath.Dir(usual.ConfigDir)):
		note = "This host has files of K3s, but no systemd service runs 'k3s server' or 'k3s agent'." + own + " To manage K3s's etcd, start K3s first."
	default:
		return nil
	}
	e.Progress.Printf("%s", view.Wrap(note, ""))
	return nil
}

// CheckEtcdPorts refuses to start Suffrage's own etcd where another one listens. It may be that of a
// K3s in a container, or of another Kubernetes. With a settings file the owner has chosen the ports.
func (e *Installer) CheckEtcdPorts(address netip.Addr) error {
	if e.HasConfig || e.Settings.Distro().Embedded {
		return nil
	}
	for _, port := range []uint16{2379, 2380} {
		if at := netip.AddrPortFrom(address, port); sockets.Root(e.Finder.Root).Listens(at) {
			return fmt.Errorf("nothing was changed: another program on %s listens at %s, where Suffrage would start etcd\n%s\n%s", e.Settings.Host, at,
				view.Wrap(fmt.Sprintf("→ To see which, run: %s", advice.Sudo("ss -ltnp %s", fmt.Sprintf("sport = :%d", port))), "  "),
				view.Wrap("→ For an etcd that Suffrage does not run, see docs/6-other/your-etcd.md. K3s has to run as a systemd service.", "  "))
		}
	}
	return nil
}

func moreServers(n int) string {
	if n == 1 {
		return "1 more server"
	}
	return fmt.Sprintf("%d more servers", n)
}

// renderK3sSettings returns the lines of a new settings file that describe K3s. It leaves out the usual paths.
func renderK3sSettings(serverUnit string, dirs distro.Paths) string {
	text := "flavour: " + distro.K3s.Name + "\nagent:\n  unit: " + serverUnit + "\n"
	usual, changed := distro.K3s.Paths, ""
	if dirs.DataDir != usual.DataDir {
		changed += "  data_dir: " + dirs.DataDir + "\n"
	}
	if dirs.ConfigDir != usual.ConfigDir {
		changed += "  config_dir: " + dirs.ConfigDir + "\n"
	}
	if dirs.AgentUnit != usual.AgentUnit {
		changed += "  agent_unit: " + dirs.AgentUnit + "\n"
	}
	if changed != "" {
		text += "k3s:\n" + changed
	}
	return text
}

// forK3sFlag is the flag of Options.ForK3s.
const forK3sFlag = "--for-k3s"

// checkNewK3s refuses a host whose K3s has data. With the drop-in it would start on an empty datastore.
// If it has an etcd, it would ignore the drop-in without a word.
func (e *Installer) checkNewK3s(ctx context.Context) error {
	root := e.Finder.Root
	if durable.Exists(root, localk3s.DatastoreDropInFile(e.Settings)) {
		return nil
	}
	// K3s may be installed but stopped. Find reports it if systemd does not answer.
	unit, _ := services.ReadK3sUnit(ctx, e.Finder.Systemd, distro.K3s.ServerUnit)
	unit.Root = root
	given, err := unit.Settings(e.Settings.K3s.ConfigDir)
	if err != nil {
		return err
	}
	dataDir := e.Settings.K3s.DataDir
	if dir := given.Last("data-dir").Value; dir != "" {
		dataDir = dir
	}
	k, err := e.Finder.Find(ctx)
	switch other := given.Last("datastore-endpoint"); {
	case err != nil:
		return err
	case other.Value != "":
		return fmt.Errorf("nothing was changed: K3s on %s has another datastore\n  → Take datastore-endpoint out of %s, or leave %s out", e.Settings.Host, other.From, forK3sFlag)
	case k != nil && k.Role == k3sconfig.AgentRole:
		return fmt.Errorf("nothing was changed: K3s runs on %s as an agent, which needs no datastore\n  → Leave %s out", e.Settings.Host, forK3sFlag)
	case k != nil, e.Settings.Distro().Embedded, durable.Exists(root, dataDir, "server", "db"):
		return fmt.Errorf("nothing was changed: K3s on %s has data already, and %s is for a new K3s\n  → Leave %[2]s out. To move its data afterwards, see docs/6-other/adopt.md", e.Settings.Host, forK3sFlag)
	}
	return nil
}

// describeK3sInstall says how to go on after localk3s.ServeDatastore.
func (e *Installer) describeK3sInstall() string {
	if !e.ForK3s || e.Restoring { // a restore has started K3s
		return ""
	}
	return "When etcd runs, install K3s's server here. Give every server the same K3S_TOKEN.\n"
}

// containerStartTimeout is how long init and join wait for K3s. They follow 'docker compose up', which does not wait.
const containerStartTimeout = 5 * time.Minute

// whyK3sIsNotReady returns "" if K3s has started, or if waiting would not help.
func (e *Installer) whyK3sIsNotReady(ctx context.Context) string {
	if _, err := e.Finder.Systemd.File(ctx, host.Systemd{Name: machine.AuthorityUnit}); err != nil {
		return fmt.Sprintf("the two containers are not connected yet (%s says more)", advice.Run("docker compose logs"))
	}
	k, err := e.Finder.Find(ctx)
	if err != nil || k != nil && !k.RunsEtcd {
		return ""
	}
	if k == nil || k.ReadMembers(ctx) != nil {
		return fmt.Sprintf("K3s's etcd does not answer yet (%s says more)", advice.Run("journalctl -u k3s"))
	}
	if k.APIDisabledIn != "" {
		return ""
	}
	admin, err := localk3s.AdminConfig(k.Dirs)
	if err == nil {
		_, err = apiserver.Version(ctx, admin)
	}
	if err != nil {
		return fmt.Sprintf("K3s's API server does not answer yet (%s says more)", advice.Run("journalctl -u k3s"))
	}
	return ""
}

var (
	errContainerWithoutEtcd = errors.New("nothing was changed: K3s's container runs no etcd that this container can see\n" +
		"  → If K3s is still starting, wait, and run the same command again.\n" +
		"  → Otherwise start K3s with --cluster-init or --server, and share its volumes (docs/2-install/docker.md)")
	errContainerForK3s = errors.New("nothing was changed: " + forK3sFlag + " needs a host with systemd, and this is a container\n" +
		"  → Start K3s with --cluster-init or --server, and leave " + forK3sFlag + " out (docs/2-install/docker.md)")
)
