package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/text"
	"suffrage/internal/base/version"
	"suffrage/internal/datastore/member"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
)

// Join brings this host into the fleet at the address. Without an invitation code the operator compares
// a key on each side. The results are as for Init.
func Join(ctx context.Context, o Options, address string, invitation ...string) (result *view.JoinResult, summary string, err error) {
	var code admission.Code
	if len(invitation) > 0 && !o.DryRun {
		if code, err = admission.ParseCode(invitation[0]); err != nil {
			return nil, "", config.Invalid(err)
		}
	}
	at, err := authority.ParseAddress(address)
	if err != nil {
		return nil, "", config.Invalid(err)
	}
	e, err := New(ctx, o)
	switch {
	case err != nil:
		return nil, "", err
	case o.DryRun:
		err = e.previewJoin(ctx, at)
	case len(invitation) > 0:
		result, err = e.joinWithCode(ctx, at, code)
	default:
		result, err = e.joinWithApproval(ctx, at)
	}
	return result, e.summary.String(), err
}

// previewJoin says what join would do. It asks the fleet nothing.
func (e *Installer) previewJoin(ctx context.Context, at netip.AddrPort) error {
	if err := e.checkNoOtherFleet(func(identity.Fingerprint) bool { return true }); err != nil {
		return err
	}
	lines := []string{
		"make this host's key, " + e.Settings.KeyFile(),
		"ask the fleet at " + at.Addr().String() + " for the list of hosts, and for this host's certificate",
		"write " + e.Config,
	}
	if e.K3s != nil {
		if err := e.useK3s(); err != nil {
			return err
		}
		lines = append(append(lines, e.previewPrepare(ctx)...), "start the agent and, on a K3s server, the controller, in dry-run")
	} else {
		lines = append(lines, "install the services", "start the agent and the controller, in dry-run")
	}
	w := &e.summary
	fmt.Fprintln(w, "would:")
	for _, line := range append(lines, e.previewDatastore()...) {
		fmt.Fprintln(w, line)
	}
	return nil
}

func (e *Installer) joinWithCode(ctx context.Context, at netip.AddrPort, code admission.Code) (*view.JoinResult, error) {
	if err := e.checkMayJoin(ctx, at, code); err != nil {
		return nil, err
	}
	n, err := e.newcomer(at)
	if err != nil {
		return nil, err
	}
	e.Progress.Printf("This host is %s at %s.", n.Host.Name, n.Host.Address)
	if machine.Exists(e.Settings.HostList().List) {
		e.Progress.Printf("It has joined before. If this line is for another host, type it there.")
	}
	stop := e.Progress.IfSlow("Waiting for the fleet's authority at " + at.String())
	answer, err := n.Join(ctx, code)
	stop()
	if err != nil {
		return nil, e.explainRefusal(err, at)
	}
	return e.finishJoin(ctx, answer)
}

// checkMayJoin is checkNoOtherFleet, except for a host that missed a replacement of its fleet's CA. That host does not
// know the CA that made the code, but the CA still lists the host's key.
func (e *Installer) checkMayJoin(ctx context.Context, at netip.AddrPort, code admission.Code) error {
	refusal := e.checkNoOtherFleet(code.Fits)
	if refusal == nil {
		return nil
	}
	key, keyErr := identity.LoadKey(e.Settings.KeyFile())
	list, listErr := e.Settings.HostList().LoadList()
	if keyErr != nil || listErr != nil {
		return refusal
	}
	self, _ := list.Roster().ByName(e.Settings.Host)
	if self.Fingerprint != key.Fingerprint() {
		return refusal
	}
	switch listed, err := (admission.Newcomer{Key: key, Host: self, Authority: at}).IsListed(ctx, code); {
	case err != nil:
		return e.explainRefusal(err, at)
	case !listed:
		return refusal
	}
	if e.Settings.Distro().OwnMember { // its etcd would need a restart, and the others may not trust the new CA yet
		if has, err := member.HasDatastore(e.Settings.Member.DataDir); err != nil {
			return err
		} else if has {
			return fmt.Errorf("nothing was changed: %s has an etcd member, and does not know the fleet's new CA\n"+
				"  → After 'authority reset': type its line here\n"+
				"  → If this host was set back to an old image: switch it off, and run on a voter: sudo suffrage host replace %[1]s", e.Settings.Host)
		}
	}
	e.Progress.Printf("The fleet has replaced its CA, and still lists %s. It gets new certificates.", e.Settings.Host)
	return nil
}

// confirmEvery is how often a host without a code asks whether its owner has confirmed it.
const confirmEvery = 3 * time.Second

// joinWithApproval enters without a code: the owner compares a key on each side.
func (e *Installer) joinWithApproval(ctx context.Context, at netip.AddrPort) (*view.JoinResult, error) {
	if err := e.checkNoOtherFleet(func(identity.Fingerprint) bool { return true }); err != nil { // before it gets a key
		return nil, err
	}
	n, err := e.newcomer(at)
	if err != nil {
		return nil, err
	}
	fleet, err := n.Fleet(ctx)
	if err != nil {
		return nil, e.explainRefusal(err, at)
	}
	if err := e.checkNoOtherFleet(func(f identity.Fingerprint) bool { return f == fleet }); err != nil {
		return nil, err
	}
	e.Progress.Printf("This host is %s at %s.\nThe fleet at %s has the key %s", n.Host.Name, n.Host.Address, at.Addr(), fleet)
	if err := e.ConfirmFleet(at.Addr(), fleet); err != nil {
		return nil, err
	}
	e.Progress.Printf("This host has the key %s\nWaiting until you confirm it on a voter: sudo suffrage host admit %s", n.Key.Fingerprint(), n.Host.Name)
	for {
		answer, err := n.Ask(ctx, fleet)
		if r, ok := errors.AsType[*admission.Refused](err); !ok || r.Reason != admission.Waits {
			if err != nil {
				return nil, e.explainRefusal(err, at)
			}
			return e.finishJoin(ctx, answer)
		}
		if !poll.Sleep(ctx, confirmEvery) {
			return nil, errors.New("stopped while waiting; nothing was changed in the fleet")
		}
	}
}

// newcomer is this host with its key, at the address from which it reaches the authority.
func (e *Installer) newcomer(at netip.AddrPort) (admission.Newcomer, error) {
	n := admission.Newcomer{Authority: at, Software: version.This().String(), Etcd: etcdversion.Version}
	given := e.Address
	address, err := identity.ParseAddress(given)
	if given == "" {
		address, err = standby.Source(at.Addr())
	}
	if err != nil {
		return n, fmt.Errorf("this host's own address is not known: choose it with --address: %w", err)
	}
	if err := machine.RejectVirtualIP(e.Settings, address); err != nil {
		return n, err
	}
	if e.K3s != nil {
		if n.K3s, err = e.K3s.ClusterID(); err != nil {
			return n, err
		}
		if e.K3s.RunsEtcd {
			at, err := e.K3s.ServerAddress(given)
			if err != nil {
				return n, err
			}
			address = at.Address
		}
	}
	if n.Key, err = e.ensureKey(); err != nil {
		return n, err
	}
	root, err := authority.EnsureRootKey(e.Settings)
	if err != nil {
		return n, err
	}
	n.Root = &root
	n.Host, err = e.rosterEntry(n.Key, address)
	return n, err
}

// checkNoOtherFleet refuses a host with files of another fleet or cluster.
func (e *Installer) checkNoOtherFleet(fits func(identity.Fingerprint) bool) error {
	from := e.Settings.HostList()
	if _, err := os.Stat(from.List); err == nil {
		ca, err := identity.LoadCertificate(from.Authority)
		if err != nil {
			return err
		}
		if f, err := identity.FingerprintOf(ca.PublicKey); err != nil || !fits(f) {
			return fmt.Errorf("%s is already in another fleet. To take it out, run here: sudo suffrage leave\n  → If that fleet is lost, add --aside to this line", e.Settings.Host)
		}
		return nil
	}
	if _, err := os.Stat(from.Roster); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s has the roster of a fleet already, %s: if it left that fleet, move the file away, then run the same command again", e.Settings.Host, from.Roster)
	}
	if e.Settings.Distro().Embedded { // interrupted before it had the list
		return nil
	}
	standing, err := e.Settings.Standing()
	if err != nil {
		return err
	}
	if !standing.Clean() {
		return fmt.Errorf("%s has files of another cluster in %s: if nobody needs them, run 'sudo suffrage standby remove' or move them aside, then run the same command again", e.Settings.Host, e.Settings.Data)
	}
	return nil
}

// explainRefusal adds what to do next to the reason why a host is not let in.
func (e *Installer) explainRefusal(err error, at netip.AddrPort) error {
	const again = "on a voter run 'sudo suffrage host invite', then type here the line that it prints"
	if r, ok := errors.AsType[*admission.Refused](err); ok {
		switch r.Reason {
		case admission.WrongCode, admission.LateCode, admission.UsedCode:
			return fmt.Errorf("%s is not let in: %s: %s", e.Settings.Host, r.Text, again)
		}
		return fmt.Errorf("%s is not let in: %s", e.Settings.Host, r.Text)
	}
	if _, ok := errors.AsType[*admission.OtherKeyError](err); ok {
		return fmt.Errorf("%s: %w: compare the address with the line that 'sudo suffrage host invite' printed", at, err)
	}
	if errors.Is(err, admission.ErrNoAnswer) {
		return fmt.Errorf("%s: %w: is the address right, does suffrage-authority run there, and is port %d open between the hosts?", at, err, at.Port())
	}
	return fmt.Errorf("%s: the fleet's authority did not answer: %w: run the same command again", at, err)
}

// finishJoin keeps what the fleet gave, and starts the services.
func (e *Installer) finishJoin(ctx context.Context, a *admission.Answer) (*view.JoinResult, error) {
	list, err := identity.ParseListBy([]byte(a.List), []byte(a.Authority))
	if err != nil {
		return nil, err
	}
	if a.Kubeconfig != "" {
		useErr := e.useK3s() // it changes the settings
		if err := errors.Join(useErr, authority.SaveKubeconfig(e.Settings, []byte(a.Kubeconfig))); err != nil {
			return nil, err
		}
	}
	if err := e.saveIdentity(list, []byte(a.Authority), []byte(a.Certificate)); err != nil {
		return nil, err
	}
	running := !slices.Contains(list.First, e.Settings.Host) || hasCluster(ctx, list)
	if running {
		e.copySharedSettings(ctx)
	}
	if err := e.startServices(ctx); err != nil {
		return nil, err
	}
	hosts, all := list.Founders()
	self, _ := list.Roster().ByName(e.Settings.Host)
	j := view.JoinResult{Host: e.Settings.Host, Address: self.Address.String(), Hosts: len(list.Hosts), Votes: slices.Contains(list.First, e.Settings.Host), Missing: max(0, list.Voters-len(hosts))}
	if j.Votes && all {
		err = e.waitVoters(ctx)
	} else {
		err = hostcheck.WaitForAgent(ctx, e.Progress, e.Config)
	}
	if err != nil {
		return nil, err
	}
	e.reportK3sProblems(ctx)
	w := &e.summary
	fmt.Fprintf(w, "%s is in the fleet, which has %s now.\n", j.Host, text.Count(j.Hosts, "host"))
	here, _ := e.Settings.Standing() // it only chooses the text
	regrow := 0
	if !j.Votes && e.Settings.Distro().OwnMember {
		regrow = e.readPolicy(ctx, list).Regrow
	}
	switch {
	case e.Settings.Distro().Embedded && e.K3s.RunsEtcd:
		fmt.Fprintf(w, "K3s keeps running, and its votes stay as they are.\n%s\n", describeMode(e.readPolicy(ctx, list)))
	case j.Votes && running && !here.Datastore:
		j.Votes = false
		fmt.Fprintf(w, "It has no vote yet, because an older version has restored this fleet.\n"+
			"Install this version on all hosts. The controller then gives the votes.\n")
	case j.Votes && all:
		fmt.Fprintf(w, "%s vote.\n%s\nTo see the fleet: sudo suffrage status\n", strings.Join(list.First, ", "), describeMode(e.readPolicy(ctx, list)))
	case j.Votes:
		fmt.Fprintf(w, "Etcd starts when %s joined.\n", moreHosts(j.Missing))
	case regrow > 0:
		fmt.Fprintf(w, "It has no vote yet.\n%s\nTo follow that: sudo suffrage status\n", describeRegrow(regrow))
	default:
		fmt.Fprintf(w, "It has no vote. To allow it one: sudo suffrage host eligible %s\n", j.Host)
		if e.Settings.Distro().Embedded {
			fmt.Fprintf(w, "Root here can do that too, and so get K3s's token. If it runs untrusted pods,\n"+
				"such as CI jobs, forbid that: sudo suffrage host ineligible %s\n", j.Host)
		}
	}
	w.WriteString(e.describeK3sInstall())
	j.Offers = e.findOffers(ctx)
	view.PrintOffers(w, j.Offers)
	return &j, nil
}

// hasCluster reports whether the fleet's etcd runs before all first voters have started, as it does after a
// restore.
func hasCluster(ctx context.Context, l *identity.List) bool {
	conn, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", netip.AddrPortFrom(l.Authority.Addr(), 2379).String())
	return err == nil && conn.Close() == nil
}
