package localk3s

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/durable"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// Finder looks for K3s on this host. Installers name its unit k3s, k3s-agent, k3s-node,
// k3s-server or as the owner likes, and some run the agent as k3s.service. So the command line
// decides, and not the name.
type Finder struct {
	Systemd services.Manager
	Root    string // above the host's files; "" is /
}

// NewFinder returns a finder that asks this host's service manager.
func NewFinder() Finder { return Finder{Systemd: services.LocalManager()} }

// usualRoles are the roles by unit name. They count where the command line cannot be read.
var usualRoles = map[string]string{distro.K3s.ServerUnit: k3sconfig.ServerRole, distro.K3s.Paths.AgentUnit: k3sconfig.AgentRole}

// Find returns the K3s that systemd runs, or nil. A server counts before an agent.
func (f Finder) Find(ctx context.Context) (*Installation, error) {
	names, err := f.Systemd.ActiveServices(ctx)
	if err != nil {
		for name := range usualRoles {
			if durable.Exists(f.Root, "/etc/systemd/system", name) {
				return nil, err
			}
			if script := "/etc/init.d/" + strings.TrimSuffix(name, ".service"); durable.Exists(f.Root, script) &&
				!durable.Exists(f.Root, "/run/systemd/system") {
				return nil, fmt.Errorf("nothing was changed: %s starts K3s on this host, and Suffrage needs systemd: use a host with systemd", script)
			}
		}
		return nil, nil // no systemd, and no K3s
	}
	slices.Sort(names)
	var agent *k3sconfig.Unit
	for _, name := range names {
		file, err := f.Systemd.File(ctx, host.Systemd{Name: name})
		if err != nil && strings.Contains(name, "k3s") {
			return nil, err
		}
		if err != nil || file.PID == 0 {
			continue // any other service may end at any time
		}
		u := file.K3sUnit(name, f.Root)
		switch role := roleOf(u); {
		case role == k3sconfig.ServerRole:
			return Read(u, role)
		case role == k3sconfig.AgentRole && agent == nil:
			agent = &u
		}
	}
	if agent == nil {
		return nil, nil
	}
	return f.readAgent(ctx, *agent)
}

// readAgent describes a K3s agent. Suffrage's drop-ins are for the server, so if the owner has a unit for that too, its
// settings file decides where they go.
func (f Finder) readAgent(ctx context.Context, u k3sconfig.Unit) (*Installation, error) {
	k, err := Read(u, k3sconfig.AgentRole)
	if err != nil {
		return nil, err
	}
	h := standby.Host{Root: f.Root, Unit: k.ServerUnit, K3s: &standby.K3s{AgentUnit: u.Name}}
	server, _ := f.Unit(ctx, k.ServerUnit) // most agents have none
	if server.Loaded == "loaded" && h.TwinUnit() != k.ServerUnit {
		k.Dirs.ConfigDir, err = server.ConfigDir(distro.K3s.Paths.ConfigDir)
	}
	return k, err
}

// roleOf returns the role in which a unit runs K3s, or "".
func roleOf(u k3sconfig.Unit) string {
	command := u.Program
	if strings.Contains(strings.Join(command, " "), "k3s") { // leave the files of other services alone
		if expanded, err := u.Command(); err == nil { // Read reports the error
			command = expanded
		}
	}
	if role := k3sconfig.RoleOf(command); role != "" {
		return role
	}
	return usualRoles[u.Name]
}

// unitsFor returns the units of both roles. The one that does not run gets its usual name, if that is free.
func unitsFor(running, role string) (server, agent string) {
	server, agent = distro.K3s.ServerUnit, distro.K3s.Paths.AgentUnit
	switch {
	case role == k3sconfig.AgentRole && running == server:
		return "k3s-server.service", running
	case role == k3sconfig.AgentRole:
		return server, running
	case running == agent:
		return running, "k3s-node.service"
	}
	return running, agent
}

// ErrNoUnit ends the error for a unit of K3s that is not installed.
var ErrNoUnit = errors.New("install K3s with INSTALL_K3S_SKIP_START=true, then run the same command again")

// FindServer returns this host's K3s as a server. It need not run, or may run as an agent.
func (f Finder) FindServer(ctx context.Context) (*Installation, error) {
	running, err := f.Find(ctx)
	if err != nil {
		return nil, err
	}
	name := distro.K3s.ServerUnit
	if running != nil {
		name = running.ServerUnit
	}
	u, err := f.Unit(ctx, name)
	if err != nil {
		return nil, err
	}
	return Read(u, k3sconfig.ServerRole)
}

// Unit reads a unit of K3s, which need not run.
func (f Finder) Unit(ctx context.Context, name string) (k3sconfig.Unit, error) {
	file, err := f.Systemd.File(ctx, host.Systemd{Name: name})
	if err == nil && file.Loaded != "loaded" {
		err = fmt.Errorf("this host has no %s: %w", name, ErrNoUnit)
	}
	return file.K3sUnit(name, f.Root), err
}
