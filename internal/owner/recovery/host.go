package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/localetcd"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/stop"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/membership"
	"suffrage/membership/host"
)

// localHost is this host when its fleet is lost. Unlike install.Installer it needs no working etcd.
type localHost struct {
	s          settings.Settings
	hasConfig  bool
	progress   fleet.Progress
	finder     localk3s.Finder
	hasAddress func(netip.Addr) bool
	// isLeftAgent says that K3s is an agent on a host without a fleet, and so without a fence.
	isLeftAgent bool
	// oldAgentPID is the process of K3s's agent before leaveLostFleet restarted it, or 0.
	oldAgentPID uint32
}

func openLocalHost(o install.Options) (localHost, error) {
	s, hasConfig, err := machine.ReadSettingsAsRoot(o.Config, o.Command)
	return localHost{s: s, hasConfig: hasConfig, progress: o.Progress, finder: localk3s.NewFinder(), hasAddress: settings.HasAddress}, err
}

// serverUnit returns the unit that runs etcd: K3s's server, or Suffrage's member.
func (m *localHost) serverUnit() string {
	if m.s.Distro().Embedded {
		return cmp.Or(m.s.Agent.Unit, m.s.Distro().ServerUnit)
	}
	return m.s.Distro().ServerUnit
}

// k3sAgentUnit returns the unit of K3s's agent, or "" if Suffrage runs etcd.
func (m *localHost) k3sAgentUnit() string {
	if m.s.Distro().Embedded {
		return m.s.K3s.AgentUnit
	}
	return ""
}

// checkNoQuorum refuses while this host's etcd runs, and it or another voter of its cluster serves. Silence
// proves nothing, so the caller also needs the owner's typed confirmation.
func (m *localHost) checkNoQuorum(ctx context.Context) error {
	here, err := m.s.Standing()
	if err != nil || !here.Running {
		return err
	}
	defer m.progress.IfSlow("Checking whether this host's etcd has a quorum")()
	cfg := m.s.Etcd
	cfg.Endpoints = []string{localetcd.Endpoint(ctx)}
	if !m.s.Distro().Embedded {
		member, err := m.s.MemberConfig()
		if err != nil {
			return err
		}
		cfg.Endpoints = []string{cmp.Or(member.AdvertiseClient, member.ListenClient)}
	}
	if _, err := cfg.TLS(); err != nil {
		return advice.Errorf("etcd runs on this host, and cannot be asked: %w; stop it: %s", err, advice.Sudo("systemctl stop %s", m.serverUnit()))
	}
	cfg.Timeout += m.s.Member.ElectionTimeout // an election is no loss
	var v membership.View
	fleet.Observe(ctx, cfg, nil).Fill(&v)
	if v.Error != "" && v.QuorumState() != membership.QuorumServing {
		return context.Cause(ctx)
	}
	return m.explainQuorum()
}

// explainQuorum refuses to replace a datastore whose cluster serves.
func (m *localHost) explainQuorum() error {
	return advice.Errorf("this host's etcd cluster has its quorum, so nothing is lost\n  → To see the fleet: %s\n"+
		"  → To replace its data anyway, first run %s",
		advice.Sudo("suffrage status"), advice.Sudo("systemctl stop %s", m.serverUnit()).On("every voter"))
}

// checkEndpoints refuses settings that name the members of the old fleet, and not the first of the new one.
func (m *localHost) checkEndpoints(first netip.Addr) error {
	written, _ := settings.Read(m.s.Path) // a missing file names none
	all := written.Etcd.Endpoints
	if len(all) == 0 || slices.ContainsFunc(all, func(u string) bool { return addressOfURL(u) == first }) {
		return nil
	}
	return fmt.Errorf("etcd.endpoints in %s lacks %s: remove that key, then run the same command again", m.s.Path, first)
}

// stopServices stops and disables the controller, the agent, the CA, the server and the given units.
func (m *localHost) stopServices(ctx context.Context, more ...services.Unit) error {
	server := services.Server(m.serverUnit(), stop.Confirmed())
	units := append([]services.Unit{services.Controller, services.Agent, services.Authority, server}, more...)
	return services.Installed(m.finder.Systemd).DisableAndStop(ctx, units...)
}

// restartVirtualIP restarts the service of the virtual IP if it runs, so that it uses the new certificates.
func (m *localHost) restartVirtualIP(ctx context.Context) error {
	return services.Installed(m.finder.Systemd).Run(ctx, host.JobTryRestart, services.Address)
}

// moveFleetAside renames the datastore and all that ties this host to its fleet. Settings, snapshots
// and the certificate of the local endpoint stay. The host list goes last, so a second run knows
// whether the first one finished.
func (m *localHost) moveFleetAside(keepFence bool) error {
	if err := machine.CheckLinks(m.s); err != nil { // the services have stopped, so that stays true
		return err
	}
	if _, err := host.PutAside(m.s.Member.DataDir); err != nil {
		return err
	}
	if err := unfinished.Journal(m.s).RemoveInterrupted(); err != nil { // they were about the old fleet
		return err
	}
	paths := append(authority.Dirs(m.s), unfinished.MoveDir(m.s))
	for dir, names := range map[string][]string{
		m.s.Dir:                {"host.crt", "ca.crt", "host.key"},
		m.s.Data:               {"cluster.json", "role.json", "join.json", "starts.json", "term.json"},
		standby.Kept(m.s.Data): {"host.crt", "ca.crt", admission.KubeconfigFile},
	} {
		for _, name := range names {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	if !keepFence {
		if err := datafence.Lift(m.s.Member.DataDir); err != nil {
			return err
		}
		paths = append(paths, filepath.Join(m.s.Data, "fence.json"))
	}
	return renameAside(append(paths, m.s.HostList().Roster, m.s.HostList().List)...)
}

// renameAside renames each path that exists to PATH.replaced-TIME. It removes links.
func renameAside(paths ...string) error {
	suffix := "." + durable.AsideMark("replaced", time.Now())
	for _, path := range paths {
		info, err := os.Lstat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err == nil && info.Mode()&fs.ModeSymlink != 0:
			err = errors.Join(os.Remove(path), durable.Sync(filepath.Dir(path)))
		case err == nil:
			err = durable.MoveAside(path, path+suffix)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkEntryPointRestores refuses in a container whose entry point could not keep K3s down during a restore.
func checkEntryPointRestores(ctx context.Context) error {
	if !container.Inside() {
		return nil
	}
	if err := container.Here.CheckCanRestore(ctx); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}
