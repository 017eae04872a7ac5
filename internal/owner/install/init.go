package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/hostconfig"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/probes"
)

// InitAction makes this host the first of a fleet. It continues an interrupted run.
type InitAction struct {
	Options
}

// Prepare refuses a host that cannot start a fleet. It asks for no confirmation, because init replaces nothing.
func (a *InitAction) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, commit action.Commit[Outcome[view.InitResult]], err error) {
	e, err := New(ctx, a.Options)
	if err != nil {
		return p, nil, err
	}
	planned, err := e.planInit(ctx)
	if err != nil {
		return p, nil, err
	}
	p.Steps, err = action.ListSteps(ctx, e.Settings.Host, planned)
	commit = func() (Outcome[view.InitResult], error) {
		err := planned.Run(ctx)
		return Outcome[view.InitResult]{e.invited, e.summary.String()}, err
	}
	return p, commit, err
}

// Init plans and runs init as the last part of a restore. It returns the result, and a summary for people.
func (e *Installer) Init(ctx context.Context) (*view.InitResult, string, error) {
	p, err := e.planInit(ctx)
	if err == nil && !e.DryRun {
		err = p.Run(ctx)
	}
	return e.invited, e.summary.String(), err
}

// planInit checks the host, and returns the steps that it needs. It changes nothing.
func (e *Installer) planInit(ctx context.Context) (p procedure.Procedure, err error) {
	if note := e.describeClusterInit(); note != "" {
		e.Progress.Printf("%s", strings.TrimSpace(note))
	}
	if e.K3s != nil || e.Settings.Distro().Embedded {
		if err := e.CheckK3sServer(); err != nil {
			return p, err
		}
	}
	var steps []procedure.Step
	switch e.list, err = e.Settings.HostList().LoadList(); {
	case errors.Is(err, fs.ErrNotExist):
		steps, err = e.planNewFleet(ctx)
	case err == nil:
		steps, err = e.planExistingFleet(ctx)
	}
	return e.newProcedure(initName, e.initCommand(), steps), err
}

// initCommand returns the command that continues this init.
func (e *Installer) initCommand() advice.Command {
	c := advice.Sudo("suffrage init")
	if e.Voters != 0 {
		c = c.With("--voters", fmt.Sprint(e.Voters))
	}
	if e.AuthorityDir != "" {
		c = c.With("--authority", unfinished.AbsolutePath(e.AuthorityDir))
	}
	return e.AddFlags(c)
}

// planNewFleet returns the steps for a host without a signed list.
func (e *Installer) planNewFleet(ctx context.Context) ([]procedure.Step, error) {
	if !e.Settings.Distro().Embedded && !e.ForK3s {
		if err := e.explainOwnEtcd(ctx); err != nil {
			return nil, err
		}
	}
	steps, err := e.planFleetFiles(ctx, cmp.Or(e.Voters, 1))
	if err != nil {
		return nil, err
	}
	return append(steps, e.firstHostSteps(ctx)...), nil
}

// planExistingFleet returns the steps for a host with a signed list. It cannot leave any out, because older versions
// kept no journal of an interrupted init.
func (e *Installer) planExistingFleet(ctx context.Context) ([]procedure.Step, error) {
	if err := cmp.Or(e.checkSameCluster(), e.checkSameOptions(e.list), e.checkSameAuthority()); err != nil {
		return nil, err
	}
	dir := e.Settings.AuthorityDir()
	_, err := os.Lstat(filepath.Join(dir, "ca.crt"))
	hasCA := err == nil && !admission.Inactive(dir) || e.DryRun && errors.Is(err, fs.ErrPermission)
	if e.DryRun {
		e.Progress.Printf("%s is in a fleet already. What is in place stays as it is.", e.Settings.Host)
	}
	if e.list.Signer().Name == e.Settings.Host && hasCA {
		return e.firstHostSteps(ctx), nil
	}
	renew := procedure.Step{Name: "renew", Do: func(ctx context.Context) error { return procedure.Refuse(e.renewWithoutCA(ctx)) }}
	if localk3s.IsServer(e.Settings) {
		renew.Details = []string{"renew Suffrage's permissions in Kubernetes"}
	}
	return []procedure.Step{renew}, nil
}

// renewWithoutCA is all that init does on a host without the CA. An upgraded K3s server needs the new permissions. It refuses
// any other host, and one that should have the CA.
func (e *Installer) renewWithoutCA(ctx context.Context) error {
	if err := authority.RenewPermissions(ctx, e.Settings, ""); err != nil {
		return err
	}
	name, signer := e.Settings.Host, e.list.Signer().Name
	note := advice.Textf("%s is in a fleet already, whose authority is on %s: to invite a host, run: %s",
		name, signer, advice.Sudo("suffrage host invite"))
	if localk3s.IsServer(e.Settings) {
		e.Progress.Printf("Suffrage's permissions in Kubernetes are up to date.")
		if signer != name && !e.Restoring {
			e.invited = &view.InitResult{Host: name, Address: e.list.Authority.Addr().String(), Voters: e.list.Voters, Next: []string{}}
			fmt.Fprintln(&e.summary, note)
			return nil
		}
	}
	if err := unfinished.Journal(e.Settings).Remove(initName); err != nil { // no init can end here any more
		return err
	}
	return advice.Errorf("%s", note)
}

// firstHostSteps returns the steps that follow once the fleet has its files.
func (e *Installer) firstHostSteps(ctx context.Context) []procedure.Step {
	steps := []procedure.Step{e.supersedeStep(JoinName, leaveName)}
	if e.Settings.Distro().Embedded {
		steps = append(steps,
			procedure.Step{Name: "kubernetes", Title: "give Suffrage its permissions in Kubernetes, in the namespace suffrage", Do: e.grantAccess},
			procedure.Step{Name: "policy", Do: e.setPolicyOfNewFleet})
	}
	wait := procedure.Step{Name: "wait", Do: e.waitForFirstHost}
	if e.list == nil && e.Voters > 1 {
		wait.Details = []string{"start etcd when " + moreHosts(e.Voters-1) + " joined"}
	}
	return slices.Concat(steps, e.serviceSteps(ctx), []procedure.Step{
		{Name: "start-authority", Title: "start the CA", Do: authority.Start},
		wait,
		{Name: "invite", Details: []string{"print a line for the next host"}, Do: e.inviteHosts},
	})
}

func (e *Installer) grantAccess(ctx context.Context) error {
	if err := e.chownKey(); err != nil {
		return err
	}
	return authority.GrantKubernetesAccess(ctx, e.Settings, e.K3s)
}

// setPolicyOfNewFleet runs before the controller starts, which could otherwise start in active mode.
func (e *Installer) setPolicyOfNewFleet(ctx context.Context) error {
	if e.list.Number > 1 || e.Restoring { // a host has joined, or the fleet has its old mode
		return nil
	}
	if err := e.setFirstPolicy(ctx); err != nil {
		return fmt.Errorf("set the first mode on %s: %w\n  → When etcd accepts writes, run the same command again", e.Settings.Host, err)
	}
	return nil
}

// waitForFirstHost waits for the CA. It waits for etcd too, if all first voters have joined.
func (e *Installer) waitForFirstHost(ctx context.Context) error {
	if err := authority.WaitReady(ctx, e.Settings, e.Progress); err != nil {
		return err
	}
	if _, all := e.list.Founders(); all {
		return e.waitVoters(ctx)
	}
	return nil
}

// checkSameAuthority refuses an --authority that init could only ignore, because the fleet exists. The
// folder of an interrupted adoption passes.
func (e *Installer) checkSameAuthority() error {
	if e.AuthorityDir == "" {
		return nil
	}
	given, err1 := identity.LoadCertificate(filepath.Join(e.AuthorityDir, "ca.crt"))
	own, err2 := identity.LoadCertificate(filepath.Join(e.Settings.AuthorityDir(), "ca.crt"))
	if err1 == nil && (err2 == nil && own.Equal(given) || e.DryRun && errors.Is(err2, fs.ErrPermission)) {
		return nil
	}
	return fmt.Errorf("nothing was changed: %s is in a fleet already, and --authority only adopts one that was set up by hand\n  → If the fleet has lost its CA, see docs/5-trouble/recovery.md", e.Settings.Host)
}

// setFirstPolicy turns drains on, and keeps K3s's five or seven servers, unless the owner has already chosen.
// K3s's etcd keeps the mode of an earlier fleet, so a mode that is older than the CA becomes dry-run.
func (e *Installer) setFirstPolicy(ctx context.Context) error {
	ca, err := os.Stat(filepath.Join(e.Settings.AuthorityDir(), "ca.crt"))
	if err != nil {
		return err
	}
	f, err := fleet.Open(e.Config, e.Progress)
	if err != nil {
		return err
	}
	defer f.Close()
	createLease(ctx, f)
	return f.Call(ctx, func(ctx context.Context) error {
		_, err := etcd.UpdatePolicy(ctx, f.KV, func(p etcd.Policy) (etcd.Policy, error) {
			by, now := "init on "+e.Settings.Host, time.Now().UTC()
			p.Drain = cmp.Or(p.Drain, &etcd.Said[bool]{Value: true, By: by, At: now})
			p.Target = cmp.Or(p.Target, e.firstTarget(len(e.K3s.OtherServers)+1, e.Settings.Host))
			if p.Mode != nil && p.Mode.At.Before(ca.ModTime()) {
				p.Mode = &etcd.Said[string]{Value: membership.DryRun, By: by, At: now}
			}
			return p, nil
		})
		return err
	})
}

// createLease spares the first holder of a new fleet's Lease a wait, in which it rules out that somebody has deleted a held one. A
// Lease in another namespace belongs to the owner's programs.
func createLease(ctx context.Context, f *fleet.Client) {
	if f.Settings.Kubernetes.Namespace != apiserver.DefaultConfig().Namespace {
		return
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	_ = lease.Create(ctx, f.Lease, f.Settings.Controller.Lease.Duration) // without it, the first holder waits
}

func moreHosts(n int) string {
	if n == 1 {
		return "1 more host has"
	}
	return fmt.Sprintf("%d more hosts have", n)
}

// inviteHosts prints a line for each host that is missing among the first voters, or for the next host.
func (e *Installer) inviteHosts(ctx context.Context) error {
	isReady := true
	if e.AwaitReady != nil {
		var err error
		if isReady, err = e.AwaitReady(ctx); err != nil {
			return err
		}
	}
	list := e.list
	hosts, _ := list.Founders()
	b := view.InitResult{Host: e.Settings.Host, Address: list.Authority.Addr().String(), Voters: list.Voters, Missing: max(0, list.Voters-len(hosts))}
	if e.K3s != nil {
		b.Missing = e.K3s.CountMissing(list)
	}
	policy := e.readPolicy(ctx, list)
	if policy.Regrow > 0 {
		b.Voters, b.Missing = policy.Regrow, max(0, policy.Regrow-len(list.Hosts))
	}
	for range max(1, b.Missing) {
		var i admission.Invited
		if err := admission.Command(ctx, e.Settings.AuthorityDir(), "invite", admission.OwnerRequest{}, &i); err != nil {
			return err
		}
		line := view.JoinCommand(i)
		if e.ForK3s {
			line += " " + forK3sFlag
		}
		b.Next = append(b.Next, line)
	}
	e.reportK3sProblems(ctx)
	w := &e.summary
	if isReady {
		fmt.Fprintf(w, "%s is ready.\n", b.Host)
	}
	fmt.Fprintf(w, "%s\n%s", describeMode(policy), e.describeK3sInstall())
	if !e.Restoring { // a restore lists what its backup lacks
		etcdRuns := !list.Founding()
		b.Setup = append(e.openSteps(ctx, list, policy, etcdRuns), e.machineSteps(policy)...)
		view.PrintInitSteps(w, b.Setup, etcdRuns)
	}
	if e.K3s != nil && b.Missing > 0 {
		fmt.Fprintf(w, "K3s has %s. Type one line on each, within %d minutes:\n\n", moreServers(b.Missing), int(admission.InvitationTime.Minutes()))
	} else if b.Missing > 0 && (e.Restoring || policy.Regrow > 0) {
		fmt.Fprintf(w, "\n%s\nType one line on each host, within %d minutes:\n\n", describeRegrow(b.Voters), int(admission.InvitationTime.Minutes()))
	} else if b.Missing > 0 {
		fmt.Fprintf(w, "Etcd starts when %s joined. Type one line on each, within %d minutes:\n\n", moreHosts(b.Missing), int(admission.InvitationTime.Minutes()))
	} else {
		fmt.Fprintf(w, "To add a host, type there within %d minutes:\n\n", int(admission.InvitationTime.Minutes()))
	}
	fmt.Fprintf(w, "  %s\n", strings.Join(slices.Clone(b.Next), "\n  "))
	e.invited = &b
	return nil
}

// machineSteps asks about this host's machine, if it is a guest. status does that for the other hosts.
func (e *Installer) machineSteps(policy membership.Policy) []view.SetupStep {
	own := membership.Host{Facts: fitness.Facts{Zone: e.Settings.Agent.Zone, System: fitness.System{Guest: probes.ReadGuest("/")}}}
	if policy.Mode == membership.UnknownMode || !policy.MayShareMachine(own) {
		return nil
	}
	return view.MachineSteps([]string{e.Settings.Host})
}

// openSteps returns what is still to set up after init. It asks no agent, because they have only just started.
func (e *Installer) openSteps(ctx context.Context, list *identity.List, policy membership.Policy, etcdRuns bool) []view.SetupStep {
	var marks map[string]membership.Mark
	if etcdRuns && policy.Mode != membership.UnknownMode {
		var err error
		if marks, err = e.readMarks(ctx); err != nil {
			return view.OpenSteps(policy, nil, hostconfig.OwnSecrets(e.Settings)) // status names the unmarked hosts later
		}
	}
	var hosts []membership.Host
	for _, h := range list.Hosts {
		hosts = append(hosts, membership.Host{Name: h.Name, Mark: marks[h.Name]})
	}
	return view.OpenSteps(policy, hosts, hostconfig.OwnSecrets(e.Settings))
}

func (e *Installer) readMarks(ctx context.Context) (map[string]membership.Mark, error) {
	f, err := fleet.Open(e.Config, e.Progress)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	look, err := fleet.ReadMarks(ctx, f.KV, f.Nodes)
	return look.Marks, err
}
