package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/deploy"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/kube"
)

// Leave takes this host out of its fleet and restores its files. After an error the result lists what
// was done, or is nil if nothing was begun. confirmEnd is asked before the last host ends the fleet's etcd.
func Leave(ctx context.Context, path string, dry bool, progress fleet.Progress, confirmEnd func(host, data string) error) (*view.StandbyDone, error) {
	if os.Geteuid() != 0 {
		return nil, config.Invalid(errors.New("only root can take a host out: sudo suffrage leave"))
	}
	h, err := hostcheck.LoadStandby(path)
	if err != nil {
		return nil, err
	}
	s, err := settings.Load(path)
	if err == nil {
		err = unfinished.CheckNoMove(s)
	}
	if err != nil {
		return nil, err
	}
	l := uninstaller{s: s, h: h, progress: progress}
	role := func(ctx context.Context) (string, error) {
		if l.unlisted {
			return "", nil
		}
		return fleet.MemberRole(ctx, s)
	}
	if l.list, err = s.HostList().LoadList(); err != nil {
		l.list = nil
	}
	if l.removed = l.wasRemoved(ctx); l.removed {
		l.h.EndsCluster = l.h.K3s == nil // its member belongs to no cluster
	}
	if err := l.checkMayLeave(ctx); err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	stop := progress.IfSlow("Checking whether this host has a vote")
	did, err := l.h.Remove(ctx, true, role)
	if errors.Is(err, standby.ErrMember) && l.isLastMember(ctx) {
		l.h.EndsCluster = true
		did, err = l.h.Remove(ctx, true, role)
	}
	stop()
	if err != nil {
		return nil, err
	}
	if dry {
		return &view.StandbyDone{Host: s.Host, DryRun: true, Did: slices.Concat(l.previewCleanup(), did)}, nil
	}
	if l.h.EndsCluster && !l.removed {
		if err := confirmEnd(s.Host, s.Data); err != nil {
			return nil, err
		}
		if !l.isLastMember(ctx) {
			return nil, errors.New("nothing was changed: another host has joined meanwhile: sudo suffrage host list")
		}
	}
	defer progress.IfSlow("Restoring what was there")()
	out := view.StandbyDone{Host: s.Host}
	for _, do := range []func(context.Context) ([]string, error){
		l.leaveList, l.stopAuthority,
		func(ctx context.Context) ([]string, error) { return localk3s.StopServingDatastore(ctx, s) },
		func(ctx context.Context) ([]string, error) {
			return l.h.Remove(ctx, false, role)
		},
		l.revokeKubernetesAccess, l.removeFiles,
	} {
		did, err := do(ctx)
		out.Did = append(out.Did, did...)
		if err != nil {
			return &out, err
		}
	}
	return &out, nil
}

// uninstaller is a host that leaves its fleet.
type uninstaller struct {
	s    settings.Settings
	h    standby.Host
	list *identity.List // nil: the fleet has a roster that a person writes
	// removed: the other hosts have taken this one out while it was down.
	removed bool
	// unlisted: this run has found no vote, and has taken the host off the list. etcd refuses it from then on.
	unlisted bool
	progress fleet.Progress
}

// wasRemoved asks the other hosts whether they have taken this one out. Then it has no vote, because a voter cannot
// be taken out.
func (l *uninstaller) wasRemoved(ctx context.Context) bool {
	key, err := identity.LoadKey(l.s.KeyFile())
	if err != nil || l.list == nil {
		return false
	}
	ctx, cancel := l.s.WithHostTimeout(ctx)
	defer cancel()
	agents := agent.NewClient(key, l.list.Roster)
	defer agents.Close()
	return fleet.WasRemoved(ctx, agents, l.list, l.s.Host)
}

// hasAuthority reports whether the fleet's authority is on this host.
func (l *uninstaller) hasAuthority() bool {
	return l.list != nil && !l.removed && l.list.Signer().Name == l.s.Host
}

// isLastMember reports whether this is the fleet's only host now, and its etcd names no other member.
func (l *uninstaller) isLastMember(ctx context.Context) bool {
	list, err := l.s.HostList().LoadList()
	if err != nil || !l.hasAuthority() || len(list.Hosts) > 1 || l.h.K3s != nil {
		return false
	}
	return isOnlyMember(fleet.Observe(ctx, l.s.Etcd, list.Roster()).Members, l.s.Member.DataDir)
}

// isOnlyMember reports whether the cluster has no other member. If etcd listed none it reads the datastore, because
// silence does not show that there are no others.
func isOnlyMember(listed []membership.Member, dataDir string) bool {
	if len(listed) > 0 {
		return len(listed) == 1
	}
	if has, err := member.HasDatastore(dataDir); err == nil && !has {
		return true
	}
	_, others, err := member.ListedIn(dataDir)
	return err == nil && len(others) == 0
}

// checkMayLeave refuses a host without which others could not go on.
func (l *uninstaller) checkMayLeave(ctx context.Context) error {
	if l.hasAuthority() && len(l.list.Hosts) > 1 {
		var others []string
		for _, h := range l.list.Hosts {
			if h.Name != l.s.Host {
				others = append(others, h.Name)
			}
		}
		return fmt.Errorf("%s has the fleet's authority, which lets hosts in and renews certificates, so it leaves last: first run 'sudo suffrage leave' on %s; or, %s", l.s.Host, strings.Join(others, ", "), admission.HowToMove(l.list))
	}
	if l.h.K3s == nil {
		return checkDatastoreUnused(ctx, l.s)
	}
	l.h.K3s.Stays = true
	return l.h.CheckRoleSettled(ctx)
}

// leaveList asks the authority to take this host off the list, and says what to type there if that fails.
func (l *uninstaller) leaveList(ctx context.Context) ([]string, error) {
	if l.list == nil || l.hasAuthority() || l.removed {
		return nil, nil
	}
	self, listed := l.list.Roster().ByName(l.s.Host)
	if !listed {
		return nil, nil
	}
	l.endMaintenance(ctx)
	key, err := identity.LoadKey(l.s.KeyFile())
	if err == nil {
		ctx, cancel := rtt.WithTimeout(ctx, 30*time.Second, 10*rtt.Quorum)
		defer cancel()
		here, serr := l.s.Standing()
		founded := serr != nil || l.list.Voters == 0 || here.Record != nil
		err = admission.Newcomer{Key: key, Host: self, Authority: l.list.Authority}.Leave(ctx, l.s.HostList(), founded)
	}
	if err != nil {
		return []string{fmt.Sprintf("still on the fleet's list (%v): run on %s: sudo suffrage host remove %s", err, l.list.Signer().Name, l.s.Host)}, nil
	}
	l.unlisted = true
	return []string{"take " + l.s.Host + " off the fleet's list"}, nil
}

// endMaintenance ends this host's maintenance. It has to run while the fleet still accepts this host.
func (l *uninstaller) endMaintenance(ctx context.Context) {
	if l.list.Founding() {
		return
	}
	if f, err := fleet.OpenOrDelegate(l.s.Path, l.progress); err == nil {
		defer f.Close()
		authority.EndMaintenanceOfRemoved(ctx, f, l.s.Host)
	}
}

// writtenFiles are the files in dir that suffrage init and join write. In a fleet that was set up by hand they are
// the owner's.
func (l *uninstaller) writtenFiles() (out []string) {
	if machine.Exists(authority.RootDir(l.s)) {
		out = []string{authority.RootKeyFile(l.s), authority.PublicRootKey(l.s), authority.RootDir(l.s)}
	}
	if _, err := os.Stat(l.s.HostList().Roster); err == nil || l.list == nil {
		return out
	}
	for _, name := range []string{"host.key", "host.crt", "ca.crt"} {
		out = append(out, filepath.Join(l.s.Dir, name))
	}
	path := l.s.Path
	text, err := os.ReadFile(path)
	_, rest, _ := strings.Cut(string(text), "\n")
	if _, want, _ := strings.Cut(renderSettings("", l.s), "\n"); err == nil && rest == want {
		out = append(out, path)
	}
	return out
}

func (l *uninstaller) previewCleanup() (out []string) {
	if l.list != nil && !l.hasAuthority() && !l.removed {
		out = append(out, "take "+l.s.Host+" off the fleet's list")
	}
	if l.hasAuthority() {
		out = append(out, "stop the fleet's authority, and move "+l.s.AuthorityDir()+" aside")
		if l.h.K3s != nil {
			out = append(out, "delete Suffrage's rules and its Lease in Kubernetes")
		}
	}
	if machine.Exists(localk3s.DatastoreDropInFile(l.s)) {
		out = append(out, "remove "+localk3s.DatastoreDropInFile(l.s)+", and K3s's certificate for the endpoint")
	}
	for _, file := range l.writtenFiles() {
		out = append(out, "remove "+file)
	}
	return out
}

// removeFiles removes what is left once the services are gone: this host's key, its certificates and settings.
func (l *uninstaller) removeFiles(context.Context) (did []string, err error) {
	for _, file := range l.writtenFiles() {
		if err := os.Remove(file); err == nil {
			did = append(did, "remove "+file)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return did, err
		}
	}
	if l.list != nil {
		_ = os.Remove(l.s.Data) // if nothing is in it
	}
	return did, os.RemoveAll(unfinished.MoveDir(l.s)) // the last move has finished
}

// stopAuthority stops the authority of a fleet that has no other host, or a former one.
func (l *uninstaller) stopAuthority(ctx context.Context) ([]string, error) {
	dir := l.s.AuthorityDir()
	real, err := filepath.EvalSymlinks(dir) // systemd keeps it where only root can enter
	if l.list == nil || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if authority.HasUnit(ctx) { // a takeover may have failed before that
		if err := services.Local().DisableAndStop(ctx, machine.AuthorityUnit); err != nil {
			return nil, err
		}
	}
	aside := dir + "." + durable.AsideMark("removed", time.Now())
	if err := durable.MoveAside(real, aside); err != nil {
		return nil, err
	}
	if real != dir {
		if err := os.Remove(dir); err != nil {
			return nil, err
		}
	}
	if l.h.Brought() { // then init has brought this one
		if err := os.Remove(filepath.Join(machine.UnitDir, machine.AuthorityUnit)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return []string{"stop the fleet's authority, and move " + dir + " to " + aside}, nil
}

// revokeKubernetesAccess takes Suffrage's rules, its Lease and what it wrote on the last Node out of Kubernetes, once the last
// host of a fleet with K3s leaves. Your own marks on Nodes stay.
func (l *uninstaller) revokeKubernetesAccess(ctx context.Context) ([]string, error) {
	if l.h.K3s == nil || !l.hasAuthority() {
		return nil, nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, 30*time.Second, 10*rtt.Quorum)
	defer cancel()
	err := func() error {
		admin, err := localk3s.AdminConfig(l.s.K3s)
		if err != nil {
			return err
		}
		nodes, err := kube.New(admin)
		if err != nil {
			return err
		}
		defer nodes.Close()
		rules, err := deploy.K3s()
		if err != nil {
			return err
		}
		return errors.Join(nodes.Forget(ctx, l.s.Host), apiserver.Delete(ctx, admin, rules))
	}()
	if err != nil { // nobody uses them any more
		return []string{fmt.Sprintf("Suffrage's permissions are still in Kubernetes (%v): run: sudo kubectl delete namespace suffrage", err)}, nil
	}
	return []string{"delete Suffrage's rules and its Lease in Kubernetes"}, nil
}

// checkDatastoreUnused refuses to take the endpoint away from a K3s that has run with it.
func checkDatastoreUnused(ctx context.Context, s settings.Settings) error {
	if !machine.Exists(localk3s.DatastoreDropInFile(s)) {
		return nil
	}
	if k, err := (localk3s.Finder{Systemd: services.LocalManager()}).Find(ctx); err != nil || k == nil && !machine.Exists(localk3s.TokenFile(s)) {
		return err
	}
	return fmt.Errorf("K3s on %s keeps its data in the fleet's etcd, and would lose them\n  → To give K3s its data back: sudo suffrage cluster release\n  → Or first uninstall K3s here: sudo k3s-uninstall.sh", s.Host)
}
