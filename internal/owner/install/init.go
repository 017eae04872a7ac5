package install

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Init makes this host the first of a fleet. It returns the result, which is nil in a dry run, and a
// summary for people. It continues an interrupted run.
func Init(ctx context.Context, o Options) (*view.InitResult, string, error) {
	e, err := New(ctx, o)
	if err != nil {
		return nil, "", err
	}
	return e.Init(ctx)
}

// Init does the steps of the function Init that this host still lacks.
func (e *Installer) Init(ctx context.Context) (*view.InitResult, string, error) {
	result, err := e.initFleet(ctx)
	return result, e.summary.String(), err
}

func (e *Installer) initFleet(ctx context.Context) (*view.InitResult, error) {
	if e.K3s != nil || e.Settings.Distro().Embedded {
		if err := e.CheckK3sServer(); err != nil {
			return nil, err
		}
	}
	list, err := e.Settings.HostList().LoadList()
	if errors.Is(err, fs.ErrNotExist) {
		if !e.Settings.Distro().Embedded && !e.ForK3s {
			if err := e.explainOwnEtcd(ctx); err != nil {
				return nil, err
			}
		}
		if list, err = e.CreateFleet(ctx, cmp.Or(e.Voters, 1)); err != nil || e.DryRun {
			return nil, err
		}
	}
	if err != nil {
		return nil, err
	}
	if err := e.checkSameOptions(list); err != nil {
		return nil, err
	}
	if err := e.checkSameAuthority(); err != nil {
		return nil, err
	}
	if e.DryRun {
		fmt.Fprintf(&e.summary, "%s is in a fleet already: it would only print a line for the next host\n", e.Settings.Host)
		return nil, nil
	}
	if list.Signer().Name != e.Settings.Host || !machine.Exists(e.Settings.AuthorityDir(), "ca.crt") || admission.Inactive(e.Settings.AuthorityDir()) {
		if err := authority.RenewPermissions(ctx, e.Settings, ""); err != nil {
			return nil, err
		} else if localk3s.IsServer(e.Settings) {
			e.Progress.Printf("Suffrage's permissions in Kubernetes are up to date.")
		}
		return nil, fmt.Errorf("%s is in a fleet already, whose authority is on %s: to invite a host, run: sudo suffrage host invite", e.Settings.Host, list.Signer().Name)
	}
	if e.Settings.Distro().Embedded {
		if err := authority.GrantKubernetesAccess(ctx, e.Settings, e.K3s); err != nil {
			return nil, err
		}
		if list.Number == 1 && !e.Restoring { // no host has joined, so the fleet is new
			if err := e.setFirstPolicy(ctx); err != nil { // the controller could start in active mode
				return nil, fmt.Errorf("set the first mode on %s: %w\n  → When etcd accepts writes, run the same command again", e.Settings.Host, err)
			}
		}
	}
	if err := e.startServices(ctx); err != nil {
		return nil, err
	}
	if err := authority.Start(ctx); err != nil {
		return nil, err
	}
	return e.inviteHosts(ctx, list)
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

// setFirstPolicy turns drains on, unless the owner has already chosen. K3s's etcd keeps the mode of an earlier
// fleet, so a mode that is older than the CA becomes dry-run.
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
	return f.Call(ctx, func(ctx context.Context) error {
		_, err := etcd.UpdatePolicy(ctx, f.KV, func(p etcd.Policy) (etcd.Policy, error) {
			by, now := "init on "+e.Settings.Host, time.Now().UTC()
			p.Drain = cmp.Or(p.Drain, &etcd.Said[bool]{Value: true, By: by, At: now})
			if p.Mode != nil && p.Mode.At.Before(ca.ModTime()) {
				p.Mode = &etcd.Said[string]{Value: membership.DryRun, By: by, At: now}
			}
			return p, nil
		})
		return err
	})
}

func moreHosts(n int) string {
	if n == 1 {
		return "1 more host has"
	}
	return fmt.Sprintf("%d more hosts have", n)
}

// CreateFleet makes the fleet's files. The signed list comes last: once this host has it, they are complete.
func (e *Installer) CreateFleet(ctx context.Context, voters int) (*identity.List, error) {
	if _, err := os.Stat(e.Settings.HostList().Roster); err == nil {
		return e.adoptRoster()
	}
	if err := e.checkNewFleet(); err != nil {
		return nil, err
	}
	if err := e.checkK3sHasNoFleet(ctx); err != nil {
		return nil, err
	}
	at, err := e.chooseAddress()
	if err != nil {
		return nil, err
	}
	if err := e.CheckEtcdPorts(at.Address); err != nil {
		return nil, err
	}
	e.Progress.Printf("This host is %s at %s (%s).", e.Settings.Host, at.Address, at.Why)
	if e.DryRun {
		e.previewInit(ctx, voters)
		return nil, nil
	}
	key, err := e.ensureKey()
	if err != nil {
		return nil, err
	}
	self, err := e.rosterEntry(key, at.Address)
	if err != nil {
		return nil, err
	}
	signer, err := e.ensureCA()
	if err != nil {
		return nil, err
	}
	first := identity.List{Number: 1, Hosts: []identity.RosterHost{self}, Authority: netip.AddrPortFrom(at.Address, admission.DefaultPort)}
	if !e.Settings.Distro().Embedded { // whose cluster is there
		first.Voters, first.First = voters, []string{self.Name}
	}
	if first, err = addRootKeyAndCopies(e.Settings, first); err != nil {
		return nil, err
	}
	list, err := signer.SignList(first)
	if err != nil {
		return nil, err
	}
	if err := admission.ListIn(e.Settings.AuthorityDir()).Write(list); err != nil {
		return nil, err
	}
	request, err := identity.Request(key, self.Name, self.Address)
	if err != nil {
		return nil, err
	}
	certificate, err := signer.Sign(request, list.Roster(), 0)
	if err != nil {
		return nil, err
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signer.Certificate().Raw})
	return list, e.saveIdentity(list, ca, certificate)
}

// chooseAddress returns this host's address. It refuses a host that has files of another cluster.
func (e *Installer) chooseAddress() (machine.AddressChoice, error) {
	given := e.Address
	if e.Settings.Distro().Embedded {
		return e.K3s.ServerAddress(given)
	}
	standing, err := e.Settings.Standing()
	if err != nil {
		return machine.AddressChoice{}, err
	}
	if !standing.Clean() {
		return machine.AddressChoice{}, fmt.Errorf("%s has files of another cluster in %s: if nobody needs them, move them aside first", e.Settings.Host, e.Settings.Data)
	}
	return machine.DetectAddress(e.Settings, given)
}

// adoptRoster makes the roster that a person wrote the first signed list. Keys, certificates and settings stay.
func (e *Installer) adoptRoster() (*identity.List, error) {
	if err := e.checkAdoption(); err != nil {
		return nil, err
	}
	from := e.Settings.HostList()
	key, err := identity.LoadKey(e.Settings.KeyFile())
	if err != nil {
		return nil, err
	}
	roster, err := identity.LoadRoster(from.Roster)
	if err != nil {
		return nil, err
	}
	if err := e.Settings.CheckRosterEntry(key, roster); err != nil {
		return nil, err
	}
	dir := e.AuthorityDir
	if dir == "" {
		dir = e.Settings.Dir
	}
	signer, err := identity.LoadAuthority(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %s is in a fleet that was set up by hand: copy the folder with its ca.key and ca.crt to this host, and name it with --authority", err, e.Settings.Host)
	}
	own, err := identity.LoadCertificate(from.Authority)
	if err != nil {
		return nil, err
	}
	if !own.Equal(signer.Certificate()) {
		return nil, fmt.Errorf("the authority in %s is not the one that this fleet trusts (%s): name the folder of the right one with --authority", dir, from.Authority)
	}
	self, _ := roster.ByName(e.Settings.Host)
	e.Progress.Printf("This host is %s at %s, in a fleet of %d hosts that was set up by hand.", self.Name, self.Address, roster.Len())
	if e.DryRun {
		fmt.Fprintf(&e.summary, "would:\ncopy the authority from %s to %s\nsign the list of the %d hosts in %s, and send it to them\nstart the authority\n", dir, e.Settings.AuthorityDir(), roster.Len(), from.Roster)
		return nil, nil
	}
	if err := os.MkdirAll(e.Settings.AuthorityDir(), 0o700); err != nil {
		return nil, err
	}
	for _, name := range []string{"ca.key", "ca.crt"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			err = durable.WriteFile(filepath.Join(e.Settings.AuthorityDir(), name), data, 0o600)
		}
		if err != nil {
			return nil, err
		}
	}
	list, err := signer.SignList(identity.List{Number: 1, Hosts: roster.Hosts(), Authority: netip.AddrPortFrom(self.Address, admission.DefaultPort)})
	if err != nil {
		return nil, err
	}
	if err := admission.ListIn(e.Settings.AuthorityDir()).Write(list); err != nil {
		return nil, err
	}
	e.Progress.Printf("Copied the authority's key to %s. Keep the one in %s offline, or delete it.", e.Settings.AuthorityDir(), dir)
	return list, e.saveList(list)
}

// ensureCA creates the fleet's CA, or loads the one of an interrupted run.
func (e *Installer) ensureCA() (*identity.Authority, error) {
	dir := e.Settings.AuthorityDir()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, "ca.crt")); err == nil {
		return identity.LoadAuthority(dir)
	}
	return identity.NewAuthority(dir)
}

func (e *Installer) previewInit(ctx context.Context, voters int) {
	w := &e.summary
	fmt.Fprintln(w, "would:")
	lines := []string{
		"make this host's key, " + e.Settings.KeyFile(),
		"make the fleet's authority, in " + e.Settings.AuthorityDir(),
		"sign the list of hosts, and this host's certificate",
		"write " + e.Config,
	}
	if e.Settings.Distro().Embedded {
		voters = 1
		lines = append(lines, "give Suffrage its permissions in Kubernetes, in the namespace suffrage, and make a token")
		lines = append(append(lines, e.previewPrepare(ctx)...), "start the agent, the controller and the authority, in dry-run")
	} else {
		lines = append(lines, "install the services", "start the agent, the controller, the member and the authority, in dry-run")
	}
	for _, line := range append(lines, e.previewDatastore()...) {
		fmt.Fprintln(w, line)
	}
	if voters > 1 {
		fmt.Fprintf(w, "start etcd when %d more hosts have joined\n", voters-1)
	}
}

// inviteHosts prints a line for each host that is missing among the first voters, or for the next host.
func (e *Installer) inviteHosts(ctx context.Context, list *identity.List) (*view.InitResult, error) {
	if err := authority.WaitReady(ctx, e.Settings, e.Progress); err != nil {
		return nil, err
	}
	hosts, all := list.Founders()
	b := view.InitResult{Host: e.Settings.Host, Address: list.Authority.Addr().String(), Voters: list.Voters, Missing: max(0, list.Voters-len(hosts))}
	if all {
		if err := e.waitVoters(ctx); err != nil {
			return nil, err
		}
	}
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
			return nil, err
		}
		line := view.JoinCommand(i)
		if e.ForK3s {
			line += " " + forK3sFlag
		}
		b.Next = append(b.Next, line)
	}
	e.reportK3sProblems(ctx)
	w := &e.summary
	fmt.Fprintf(w, "%s is ready.\n%s\n%s", b.Host, describeMode(policy), e.describeK3sInstall())
	if !e.Restoring { // a restore lists what its backup lacks
		etcdRuns := !list.Founding()
		b.Setup = e.openSteps(ctx, list, policy, etcdRuns)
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
	return &b, nil
}

// addRootKeyAndCopies completes a fleet's first list with this host's root key, and the wanted number of copies of
// the CA.
func addRootKeyAndCopies(s settings.Settings, l identity.List) (identity.List, error) {
	root, err := authority.EnsureRootKey(s)
	l.Roots, l.Copies = map[string]identity.Root{s.Host: root}, &identity.Copies{Want: admission.DefaultCopies}
	return l, err
}
