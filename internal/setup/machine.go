package setup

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
	"syscall"
	"time"

	"suffrage/internal/admission"
	"suffrage/internal/config"
	"suffrage/internal/durable"
	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/membership"
	"suffrage/membership/host"
)

// machine is this host when its fleet is lost. Unlike installer it needs no working etcd.
type machine struct {
	s          settings.Settings
	hasConfig  bool
	progress   fleet.Progress
	finder     k3sFinder
	hasAddress func(netip.Addr) bool
}

func openMachine(o Options) (machine, error) {
	s, hasConfig, err := readSettingsAsRoot(o.Config, o.Command)
	return machine{s: s, hasConfig: hasConfig, progress: o.Progress, finder: newFinder(), hasAddress: settings.HasAddress}, err
}

// readSettingsAsRoot returns this host's settings, or the defaults if the file does not exist. It refuses other users
// than root, and an etcd that neither Suffrage nor K3s runs. command is the running command line, for the hint.
func readSettingsAsRoot(path, command string) (s settings.Settings, exists bool, err error) {
	if os.Geteuid() != 0 {
		return s, false, config.Invalid(fmt.Errorf("only root can set up a host: sudo %s", command))
	}
	s, err = settings.Read(path)
	switch exists = !errors.Is(err, fs.ErrNotExist); {
	case !exists:
		s = settings.Default()
		s.Path = path
	case err != nil:
		return s, exists, config.Invalid(err)
	case !s.Distro().MovesVotes:
		return s, exists, config.Invalid(s.Distro().ErrNoMember)
	}
	s.Complete()
	return s, exists, nil
}

// serverUnit runs etcd.
func (m *machine) serverUnit() string {
	if m.s.Distro().Embedded {
		return cmp.Or(m.s.Agent.Unit, m.s.Distro().ServerUnit)
	}
	return m.s.Distro().ServerUnit
}

// k3sAgentUnit is empty without K3s.
func (m *machine) k3sAgentUnit() string {
	if m.s.Distro().Embedded {
		return m.s.K3s.AgentUnit
	}
	return ""
}

// checkNoQuorum refuses while this host's etcd runs, and it or another voter of its cluster serves. Silence
// proves nothing, so the caller also needs the owner's typed confirmation.
func (m *machine) checkNoQuorum(ctx context.Context) error {
	here, err := m.s.Standing()
	if err != nil || !here.Running {
		return err
	}
	defer m.progress.IfSlow("Checking whether this host's etcd has a quorum")()
	cfg := m.s.Etcd
	if cfg.Endpoints = []string{"https://127.0.0.1:2379"}; !m.s.Distro().Embedded {
		member, err := m.s.MemberConfig()
		if err != nil {
			return err
		}
		cfg.Endpoints = []string{cmp.Or(member.AdvertiseClient, member.ListenClient)}
	}
	if _, err := cfg.TLS(); err != nil {
		return fmt.Errorf("etcd runs on this host, and cannot be asked: %w; stop it: sudo systemctl stop %s", err, m.serverUnit())
	}
	cfg.Timeout += m.s.Member.ElectionTimeout // an election is no loss
	var v membership.View
	if fleet.Observe(ctx, cfg, nil).Fill(&v); v.Error != "" && v.QuorumState() != membership.QuorumServing {
		return context.Cause(ctx)
	}
	return fmt.Errorf("etcd runs on this host and has its quorum, so nothing is lost\n  → To see the fleet: sudo suffrage status\n  → To replace its data anyway, first run on every voter: sudo systemctl stop %s", m.serverUnit())
}

// checkEndpoints refuses settings that name the members of the old fleet, and not the first of the new one.
func (m *machine) checkEndpoints(first netip.Addr) error {
	written, _ := settings.Read(m.s.Path) // a missing file names none
	all := written.Etcd.Endpoints
	if len(all) == 0 || slices.ContainsFunc(all, func(u string) bool { return addressOf(u) == first }) {
		return nil
	}
	return fmt.Errorf("etcd.endpoints in %s lacks %s: remove that key, then run the same command again", m.s.Path, first)
}

// checkLinks refuses a link by which the services' user could make root give it another directory.
func checkLinks(s settings.Settings) error {
	for _, path := range []string{s.Member.DataDir, standby.Kept(s.Data)} {
		if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSymlink != 0 && info.Sys().(*syscall.Stat_t).Uid != 0 {
			return fmt.Errorf("%s is a link that root did not make: if it is right, run: sudo chown -h root %[1]s", path)
		}
	}
	return nil
}

// stopServices stops and disables Suffrage's services and more units.
func (m *machine) stopServices(ctx context.Context, more ...string) error {
	return onUnits(ctx, m.finder.systemd, []string{"disable", "--quiet", "--now"}, append([]string{"suffrage-controller.service", "suffrage-agent.service", authorityUnit}, more...)...)
}

// restartVirtualIP makes its service use the new certificates, if it runs.
func (m *machine) restartVirtualIP(ctx context.Context) error {
	return onUnits(ctx, m.finder.systemd, []string{"try-restart"}, "suffrage-address.service")
}

// onUnits runs systemctl for each of the units that exists.
func onUnits(ctx context.Context, systemd serviceManager, args []string, units ...string) error {
	for _, unit := range units {
		if unit == "" {
			continue
		}
		file, err := systemd.File(ctx, host.Systemd{Name: unit})
		if err == nil && file.Loaded == "loaded" {
			err = systemctl(ctx, append(slices.Clone(args), unit)...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// moveFleetAside renames the datastore and all that ties this host to its fleet. Settings, snapshots
// and the certificate of the local endpoint stay. The host list goes last, so a second run knows
// whether the first one finished.
func (m *machine) moveFleetAside(keepFence bool) error {
	if err := checkLinks(m.s); err != nil { // the services have stopped, so that stays true
		return err
	}
	if _, err := host.PutAside(m.s.Member.DataDir); err != nil {
		return err
	}
	paths := append(authorityDirs(m.s), moveDir(m.s))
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
		paths = append(paths, filepath.Join(m.s.Data, "fence.json"))
	}
	return renameAside(append(paths, m.s.HostList().Roster, m.s.HostList().List)...)
}

// renameAside renames each path that exists to PATH.replaced-TIME. It removes links.
func renameAside(paths ...string) error {
	suffix := ".replaced-" + time.Now().UTC().Format("20060102T150405Z")
	for _, path := range paths {
		info, err := os.Lstat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err == nil && info.Mode()&fs.ModeSymlink != 0:
			err = os.Remove(path)
		case err == nil:
			err = durable.Rename(path, path+suffix)
		}
		if err == nil {
			err = durable.Sync(filepath.Dir(path))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
