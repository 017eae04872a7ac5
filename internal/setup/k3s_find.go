package setup

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/distro"
	"suffrage/internal/standby"
	"suffrage/internal/view"
	"suffrage/membership/host"
)

// serviceManager is the part of systemd that k3sFinder needs.
type serviceManager interface {
	ActiveServices(ctx context.Context) ([]string, error)
	File(ctx context.Context, u host.Systemd) (host.UnitFile, error)
}

// k3sFinder looks for K3s on this host. Installers name its unit k3s, k3s-agent, k3s-node,
// k3s-server or as the owner likes, and some run the agent as k3s.service. So the command line
// decides, and not the name.
type k3sFinder struct {
	systemd serviceManager
	root    string // above the host's files; "" is /
}

// newFinder returns a finder that asks this host's service manager.
func newFinder() k3sFinder { return k3sFinder{systemd: localManager()} }

// usualRoles are the roles by unit name. They count where the command line cannot be read.
var usualRoles = map[string]string{distro.K3s.ServerUnit: host.K3sServer, distro.K3s.Paths.AgentUnit: host.K3sAgent}

// find returns the K3s that systemd runs, or nil. A server counts before an agent.
func (f k3sFinder) find(ctx context.Context) (*localK3s, error) {
	names, err := f.systemd.ActiveServices(ctx)
	if err != nil {
		for name := range usualRoles {
			if pathExists(f.root, "/etc/systemd/system", name) {
				return nil, err
			}
			if script := "/etc/init.d/" + strings.TrimSuffix(name, ".service"); pathExists(f.root, script) && !pathExists(f.root, "/run/systemd/system") {
				return nil, fmt.Errorf("nothing was changed: %s starts K3s on this host, and Suffrage needs systemd: use a host with systemd", script)
			}
		}
		return nil, nil // no systemd, and no K3s
	}
	slices.Sort(names)
	var agent *host.K3sUnit
	for _, name := range names {
		file, err := f.systemd.File(ctx, host.Systemd{Name: name})
		if err != nil && strings.Contains(name, "k3s") {
			return nil, err
		}
		if err != nil || file.PID == 0 {
			continue // any other service may end at any time
		}
		u := host.K3sUnit{Name: name, UnitFile: file, Root: f.root}
		switch role := roleOf(u); {
		case role == host.K3sServer:
			return readK3s(u, role)
		case role == host.K3sAgent && agent == nil:
			agent = &u
		}
	}
	if agent == nil {
		return nil, nil
	}
	return readK3s(*agent, host.K3sAgent)
}

// roleOf returns the role in which a unit runs K3s, or "".
func roleOf(u host.K3sUnit) string {
	command := u.Program
	if strings.Contains(strings.Join(command, " "), "k3s") { // leave the files of other services alone
		if expanded, err := u.Command(); err == nil { // readK3s reports the error
			command = expanded
		}
	}
	if role := host.K3sRole(command); role != "" {
		return role
	}
	return usualRoles[u.Name]
}

// unitsFor returns the units of both roles. The one that does not run gets its usual name, if that is free.
func unitsFor(running, role string) (server, agent string) {
	server, agent = distro.K3s.ServerUnit, distro.K3s.Paths.AgentUnit
	switch {
	case role == host.K3sAgent && running == server:
		return "k3s-server.service", running
	case role == host.K3sAgent:
		return server, running
	case running == agent:
		return running, "k3s-node.service"
	}
	return running, agent
}

// explainOwnEtcd tells the owner about any K3s on a host on which init starts Suffrage's own etcd.
// It refuses if K3s seems to have an etcd, because both need the same ports. With a settings file
// the owner has chosen the flavour and the ports.
func (e *installer) explainOwnEtcd(ctx context.Context) error {
	const own = " Suffrage starts a separate etcd, and moves only the votes of that one."
	root, usual := e.finder.root, distro.K3s.Paths
	k, _ := e.finder.find(ctx) // newInstaller has reported the error, unless there is a settings file
	note := ""
	switch {
	case k != nil && (k.server || k.role == host.K3sAgent):
		note = fmt.Sprintf("K3s runs here as %s, but %s does not have flavour: k3s.%s To manage K3s's etcd, move that file away and run init on a K3s server.", k.unit, e.Config, own)
	case k != nil && k.sqlite:
		note = fmt.Sprintf("K3s runs here as %s, and keeps its data in SQLite.%s To move K3s's data there afterwards, run: sudo suffrage cluster adopt", k.unit, own)
	case k != nil:
		note = fmt.Sprintf("K3s runs here as %s, without an etcd of its own.%s To let K3s use it, see docs/6-other/endpoint.md.", k.unit, own)
	case !e.hasConfig && pathExists(root, usual.Datastore(), "name"):
		return fmt.Errorf("nothing was changed: K3s has an etcd on %s, but no systemd service runs 'k3s server'\n%s\n%s", e.s.Host,
			view.Wrap("→ Start K3s with systemd, without a shell or script in ExecStart=. Then run the same command again.", "  "),
			view.Wrap("→ If that cluster is gone for good, move "+usual.Datastore()+" aside.", "  "))
	case pathExists(root, usual.DataDir), pathExists(root, filepath.Dir(usual.ConfigDir)):
		note = "This host has files of K3s, but no systemd service runs 'k3s server' or 'k3s agent'." + own + " To manage K3s's etcd, start K3s first."
	default:
		return nil
	}
	e.Progress.Printf("%s", view.Wrap(note, ""))
	return nil
}

// checkEtcdPorts refuses to start Suffrage's own etcd where another one listens. It may be that of a
// K3s in a container, or of another Kubernetes. With a settings file the owner has chosen the ports.
func (e *installer) checkEtcdPorts(address netip.Addr) error {
	if e.hasConfig || e.s.Distro().Embedded {
		return nil
	}
	for _, port := range []uint16{2379, 2380} {
		if at := netip.AddrPortFrom(address, port); (standby.Host{Root: e.finder.root}).Listens(at) {
			return fmt.Errorf("nothing was changed: another program on %s listens at %s, where Suffrage would start etcd\n%s\n%s", e.s.Host, at,
				view.Wrap(fmt.Sprintf("→ To see which, run: sudo ss -ltnp 'sport = :%d'", port), "  "),
				view.Wrap("→ For an etcd that Suffrage does not run, see docs/6-other/your-etcd.md. K3s has to run as a systemd service.", "  "))
		}
	}
	return nil
}
