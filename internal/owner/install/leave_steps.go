package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"suffrage/deploy"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/services"
	"suffrage/internal/k3s/nextstart"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/membership/kube"
)

// restoreStep undoes standby.Prepare. It moves the data directory aside, and the host list with it.
const restoreStep = "restore"

// newProcedure returns the steps of leave. Each takes away only what is still there, so all run every time.
func (l *uninstaller) newProcedure() procedure.Procedure {
	var unlist, stopCA, endpoint, revoke, remove []string
	if l.mustLeaveList() {
		unlist = []string{"take " + l.s.Host + " off the fleet's list"}
	}
	if l.HasAuthority && durable.Exists(l.s.AuthorityDir()) {
		stopCA = []string{"stop the fleet's authority, and move " + l.s.AuthorityDir() + " aside"}
	}
	if file := localk3s.DatastoreDropInFile(l.s); durable.Exists(file) {
		endpoint = []string{"remove " + file + ", and K3s's certificate for the endpoint"}
	}
	if l.isLastK3sHost() {
		revoke = []string{"delete Suffrage's rules and its Lease in Kubernetes"}
	}
	for _, file := range l.writtenFiles() {
		remove = append(remove, "remove "+file)
	}
	return procedure.Procedure{
		Name: leaveName, Resume: unfinished.WithConfig(advice.Sudo("suffrage leave"), l.s.Path),
		Journal: unfinished.Journal(l.s), Progress: l.progress, Data: &l.leaveState,
		Steps: []procedure.Step{
			l.newStep("hold", "keep K3s's server from starting", l.holds, l.holdK3s),
			l.newStep("unlist", "leave the list of hosts", unlist, l.leaveList),
			l.newStep("authority", "stop the authority", stopCA, l.stopAuthority),
			l.newStep("endpoint", "stop the datastore endpoint", endpoint, l.stopEndpoint),
			l.newStep(restoreStep, "stop the services, and restore what was there", l.restores, l.restoreHost),
			l.newStep("kubernetes", "take Suffrage out of Kubernetes", revoke, l.revokeKubernetesAccess),
			l.newStep("files", "remove this host's keys", remove, l.removeFiles),
			{Name: "supersede", Do: l.forgetOtherProcedures, Always: true},
		},
	}
}

// newStep returns a step that notes its changes. It is shown only if some are planned.
func (l *uninstaller) newStep(name, title string, planned []string, do func(context.Context) ([]string, error)) procedure.Step {
	if len(planned) == 0 {
		title = ""
	}
	return procedure.Step{Name: name, Title: title, Details: planned, Always: true, Do: func(ctx context.Context) error {
		did, err := do(ctx)
		l.did = append(l.did, did...)
		return err
	}}
}

// warn notes something that is left for the owner to do.
func (l *uninstaller) warn(format string, values ...any) {
	warning := fmt.Sprintf(format, values...)
	l.fleetWarnings, l.did = append(l.fleetWarnings, warning), append(l.did, leaving.WarningPrefix+warning)
}

func (l *uninstaller) stopEndpoint(ctx context.Context) ([]string, error) {
	return localk3s.StopServingDatastore(ctx, l.s)
}

// restoreHost checks once more that the host has no vote, while no member can start.
func (l *uninstaller) restoreHost(ctx context.Context) ([]string, error) {
	return l.h.Remove(ctx, false, l.readRole)
}

// forgetOtherProcedures removes the commands that were interrupted in the fleet, because none can continue outside it.
// A restore stays: it keeps init from making an empty cluster of a half restored host.
func (l *uninstaller) forgetOtherProcedures(context.Context) error {
	if unfinished.CheckNoRestore(l.s) != nil {
		return nil
	}
	return unfinished.Journal(l.s).RemoveInterrupted()
}

// mustLeaveList reports whether the CA on another host may still list this one.
func (l *uninstaller) mustLeaveList() bool {
	return l.list != nil && !l.HasAuthority && !l.removed && !l.Unlisted
}

// leaveList asks the authority to take this host off the list, and says what to type there if that fails.
func (l *uninstaller) leaveList(ctx context.Context) ([]string, error) {
	if l.listErr != nil {
		l.warnOfUnreadList()
	}
	if !l.mustLeaveList() {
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
	if err != nil && l.k3s.Sign == nextstart.Replaced { // that fleet is over
		return nil, nil
	}
	if err != nil {
		l.warn("%s is still on the fleet's list (%v). If that fleet goes on, run %s",
			l.s.Host, err, advice.Sudo("suffrage host remove %s", l.s.Host).On(l.list.Signer().Name))
		return nil, nil
	}
	l.Unlisted = true
	return []string{"take " + l.s.Host + " off the fleet's list"}, nil
}

// warnOfUnreadList says what leave cannot do without the host list.
func (l *uninstaller) warnOfUnreadList() {
	l.warn("%s is still on the fleet's list, because it cannot read its own copy. If that fleet goes on, run %s",
		l.s.Host, advice.Sudo("suffrage host remove %s", l.s.Host).On("a voter"))
	if durable.Exists(l.s.AuthorityDir()) {
		l.warn("the fleet's CA keeps running on %s. To stop it, run: %s", l.s.Host, advice.Sudo("systemctl disable --now suffrage-authority"))
	}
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
	if durable.Exists(authority.RootDir(l.s)) {
		out = []string{authority.RootKeyFile(l.s), authority.PublicRootKey(l.s), authority.RootDir(l.s)}
	}
	if _, err := os.Stat(l.s.HostList().Roster); err == nil || !l.Signed {
		return out
	}
	for _, name := range []string{"host.key", "host.crt", "ca.crt"} {
		out = append(out, filepath.Join(l.s.Dir, name))
	}
	path := l.s.Path
	text, err := os.ReadFile(path)
	_, rest, _ := strings.Cut(string(text), "\n")
	if _, want, _ := strings.Cut(renderSettings(advice.Command{}, l.s), "\n"); err == nil && rest == want {
		out = append(out, path)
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
	if l.Signed {
		_ = os.Remove(l.s.Data) // if nothing is in it
	}
	return did, os.RemoveAll(unfinished.MoveDir(l.s)) // the last move has finished
}

// stopAuthority stops the authority of a fleet that has no other host, or a former one.
func (l *uninstaller) stopAuthority(ctx context.Context) ([]string, error) {
	dir := l.s.AuthorityDir()
	real, err := filepath.EvalSymlinks(dir) // systemd keeps it where only root can enter
	if l.list == nil || !l.HasAuthority && !durable.Exists(dir) {
		return nil, nil
	}
	if errors.Is(err, fs.ErrNotExist) { // an interrupted run has moved it
		return nil, l.removeAuthorityUnitAndLink()
	}
	if err != nil {
		return nil, err
	}
	if authority.HasUnit(ctx) { // a takeover may have failed before that
		if err := services.Local().DisableAndStop(ctx, services.Authority); err != nil {
			return nil, err
		}
	}
	aside := dir + "." + durable.AsideMark("removed", time.Now())
	if err := durable.MoveAside(real, aside); err != nil {
		return nil, err
	}
	procedure.CrashPoint(ctx, "the authority is aside")
	return []string{"stop the fleet's authority, and move " + dir + " to " + aside}, l.removeAuthorityUnitAndLink()
}

// removeAuthorityUnitAndLink removes what is left of the CA once its folder is aside. systemd has made the link.
func (l *uninstaller) removeAuthorityUnitAndLink() error {
	var files []string
	if l.h.Brought() { // then init has brought this unit too
		files = append(files, filepath.Join(machine.UnitDir, machine.AuthorityUnit))
	}
	for _, file := range append(files, l.s.AuthorityDir()) {
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// revokeKubernetesAccess takes Suffrage's rules, its Lease and what it wrote on the last Node out of Kubernetes, once the last
// host of a fleet with K3s leaves. Your own marks on Nodes stay.
func (l *uninstaller) revokeKubernetesAccess(ctx context.Context) ([]string, error) {
	if !l.isLastK3sHost() {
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
		l.warn("Suffrage's permissions are still in Kubernetes (%v): run: %s", err, advice.Sudo("kubectl delete namespace suffrage"))
		return nil, nil
	}
	return []string{"delete Suffrage's rules and its Lease in Kubernetes"}, nil
}
