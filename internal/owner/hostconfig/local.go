package hostconfig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/machine"
	"suffrage/internal/show/view"
	"suffrage/membership/host"
)

// ChangeLocal changes this host's own settings file, gives or takes the permissions that go with it, and restarts
// Suffrage's services. It never restarts etcd. Every run does all steps, so a second run completes an interrupted one.
func ChangeLocal(ctx context.Context, path string, change settings.Change, progress fleet.Progress) (view.SettingsChanged, error) {
	if err := change.CheckLocal(); err != nil {
		return view.SettingsChanged{}, config.Invalid(fmt.Errorf("nothing was changed: %w", err))
	}
	if os.Geteuid() != 0 {
		return view.SettingsChanged{}, config.Invalid(advice.Errorf("only root can change this host's settings: %s", change.LocalCommand()))
	}
	l := localChange{path: path, rules: "/etc/polkit-1/rules.d", Change: change, units: services.Local(), host: hostcheck.LoadStandby}
	stop := progress.IfSlow("Changing this host's settings, and restarting its services")
	s, err := l.run(ctx)
	stop()
	if err == nil && services.Local().IsEnabled(ctx, machine.AgentUnit) {
		err = hostcheck.WaitForAgent(ctx, progress, path)
	}
	if err == nil && change.Touches("address") {
		roster, _ := s.HostList().Load() // without one there are no servers to check
		var check view.ConfigCheck
		hostcheck.VirtualIP(ctx, s, roster, &check)
		l.result.Warnings = append(l.result.Warnings, check.Warnings...)
	}
	return l.result, err
}

// localChange is one run of ChangeLocal.
type localChange struct {
	settings.Change
	path   string
	rules  string // polkit's directory
	units  services.Units
	host   func(path string) (standby.Host, error)
	result view.SettingsChanged
}

func (l *localChange) run(ctx context.Context) (settings.Settings, error) {
	l.result = view.SettingsChanged{Set: l.Set, Unset: l.Unset}
	unlock, err := machine.LockDirectory(filepath.Dir(l.path))
	if err != nil {
		return settings.Settings{}, err
	}
	defer unlock()
	s, err := l.editFile(ctx)
	if err != nil {
		return s, err
	}
	if err := l.updatePermissions(ctx, s); err != nil {
		return s, err
	}
	if l.Touches("snapshots.s3") { // otherwise an inherited bucket would count after an unset
		if had, err := machine.InheritFiles(s).ForgetBucket(); err != nil {
			return s, fmt.Errorf("delete the settings for S3 that %s has inherited: %w", s.Host, err)
		} else if had {
			l.result.Changed, l.result.Did = true, append(l.result.Did, "delete the settings for S3 that this host has inherited")
		}
	}
	if l.Touches("member") && s.Distro().OwnMember {
		l.result.Warnings = append(l.result.Warnings, fmt.Sprintf("a running etcd keeps its old settings\n  → %s\n  → with a full database: %s",
			advice.Run("suffrage rollout restart %s", s.Host), advice.Sudo("systemctl restart %s", s.Distro().ServerUnit)))
	}
	return s, l.restartServices(ctx, s)
}

// editFile writes the file, unless the services could not start with it.
func (l *localChange) editFile(ctx context.Context) (settings.Settings, error) {
	old, info, err := machine.ReadNoFollow(l.path)
	if err != nil {
		return settings.Settings{}, config.Invalid(fmt.Errorf("nothing was changed: %w", err))
	}
	data, s, err := l.ApplyLocal(l.path, old)
	if err == nil {
		s.Complete()
		err = l.checkSettings(ctx, old, s)
	}
	if err != nil {
		return s, config.Invalid(fmt.Errorf("nothing was changed: %w", err))
	}
	owner := info.Sys().(*syscall.Stat_t)
	uid, gid, mode := int(owner.Uid), int(owner.Gid), info.Mode().Perm()
	if l.Set["address.ip"] != "" { // its service reads only a file that nobody else can write
		if mode &^= 0o022; uid != os.Geteuid() {
			if former, err := user.LookupId(strconv.Itoa(uid)); err == nil {
				gid, _ = strconv.Atoi(former.Gid) // on Linux it is a number
			}
			uid, mode = os.Geteuid(), mode|0o040 // the former owner reads it through its group
		}
	}
	if l.result.Changed = !bytes.Equal(data, old); !l.result.Changed && uid == int(owner.Uid) && mode == info.Mode().Perm() {
		return s, nil
	}
	w := durable.Writer{Prepare: func(temp *os.File) error { return temp.Chown(uid, gid) }}
	if err := w.WriteFile(l.path, data, mode); err != nil {
		return s, fmt.Errorf("nothing was changed: %w", err)
	}
	l.result.Did = append(l.result.Did, "write "+l.path)
	return s, nil
}

// checkSettings finds the problems that would stop a service, and that Validate does not look for.
func (l *localChange) checkSettings(ctx context.Context, old []byte, s settings.Settings) error {
	if container.Inside() && (l.Touches("agent.reboot") && s.Agent.Reboot || l.Touches("address") && len(s.Address.IP) > 0) {
		return errContainerGrant
	}
	errs := []error{s.CheckVirtualIP()}
	if before, err := settings.Parse(l.path, old); err == nil {
		if before.Complete(); before.CheckPorts() == nil {
			errs = append(errs, s.CheckPorts())
		}
		if len(l.Unset) > 0 { // any host may have chosen the shared value that counts from now on
			usage := settings.Usage{Database: func() (int64, error) { return s.DatabaseSize(), nil }, Snapshots: (&fleet.Client{Settings: s}).Usage(ctx).Snapshots}
			errs = append(errs, usage.CheckLowered(before, s))
		}
	}
	needsRule := l.Set["agent.reboot"] != "" && s.Agent.Reboot || strings.HasSuffix(l.Set["agent.unit"], ".service")
	if needsRule && !s.Distro().Embedded && !durable.Exists(l.rules) { // beside K3s the agent is root
		errs = append(errs, advice.Errorf("the permission needs polkit: %s, then run the same command again", standby.InstallPolkitCommand))
	}
	if l.Touches("member") {
		errs = append(errs, hostcheck.Member(s))
	}
	if l.Touches("etcd") {
		errs = append(errs, config.Under("etcd", s.Etcd.Validate()))
	}
	if l.Touches("address.ip") {
		if why := machine.NewStandby(s, nil).NodeIPWarning(ctx); why != "" {
			errs = append(errs, errors.New(why))
		}
	}
	return errors.Join(errs...)
}

// updatePermissions installs the rules, units and drop-ins that the settings need, and removes the rules that they do not.
func (l *localChange) updatePermissions(ctx context.Context, s settings.Settings) error {
	if !l.Touches("agent.reboot", "agent.unit", "address") {
		return nil
	}
	h, err := l.host(l.path)
	if err != nil {
		return err
	}
	if l.Touches("address") && len(s.Address.IP) == 0 && l.units.Exists(ctx, machine.AddressUnit) {
		if err := l.units.DisableAndStop(ctx, services.Address); err != nil { // first, while it may still stop its target
			return err
		}
		l.noteDone("disable --now", machine.AddressUnit)
	}
	removed, err := h.Revoke()
	l.result.Did = append(l.result.Did, removed...)
	if err != nil {
		return err
	}
	h.LeavesServerAlone = !l.Touches("agent.unit")
	did, err := h.Prepare(ctx, false)
	l.result.Did = append(l.result.Did, did...)
	return err
}

func (l *localChange) restartServices(ctx context.Context, s settings.Settings) error {
	units := []services.Unit{services.Agent, services.Controller}
	if l.Touches("authority") {
		units = append(units, services.Authority)
	}
	for _, unit := range units {
		if !l.units.Exists(ctx, unit.Name()) {
			continue // this host does not have it
		}
		if err := l.runJob(ctx, host.JobTryRestart, unit); err != nil {
			return err
		}
	}
	if !l.Touches("address") || len(s.Address.IP) == 0 {
		return nil
	}
	if err := l.units.SetEnabled(ctx, true, machine.AddressUnit); err != nil {
		return err
	}
	l.noteDone("enable", machine.AddressUnit)
	return l.runJob(ctx, host.JobRestart, services.Address)
}

// noteDone adds a change of a unit to the result, in the words of systemctl.
func (l *localChange) noteDone(verb, unit string) {
	l.result.Did = append(l.result.Did, "systemctl "+verb+" "+unit)
}

// runJob runs a job for a unit, and notes it.
func (l *localChange) runJob(ctx context.Context, job host.Job, unit services.Unit) error {
	err := l.units.Run(ctx, job, unit)
	if err == nil {
		l.noteDone(string(job), unit.Name())
	}
	return err
}

var errContainerGrant = errors.New("a container can neither reboot its host nor hold the virtual IP: set that only on hosts with systemd")
