package install

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/text"
	"suffrage/internal/base/version"
	"suffrage/internal/fleet"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
)

// JoinAction brings this host into a fleet. It continues an interrupted run.
type JoinAction struct {
	Options
	// Authority is the address of the fleet's CA.
	Authority string
	// Code is the invitation. It is never stored. If it is nil, the operator compares a key on each side.
	Code *string
	// Fingerprint is the fleet's key, if the operator has compared it already. Unattended means that nobody could now.
	Fingerprint string
	Unattended  bool
}

// joiner is a host that joins a fleet.
type joiner struct {
	*Installer
	code     *admission.Code      // nil: the owner approves this host
	fleetKey identity.Fingerprint // as the operator has confirmed it; unused with a code
	newcomer admission.Newcomer

	// The steps leave these for the later ones.
	answer   *admission.Answer
	etcdRuns bool
	result   *view.JoinResult
}

// Prepare refuses a host of another fleet. Without a code it asks the operator to compare the fleet's key. A dry run asks
// the fleet nothing.
func (a *JoinAction) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, commit action.Commit[Outcome[view.JoinResult]], err error) {
	j, err := a.newJoiner(ctx)
	if err != nil {
		return p, nil, err
	}
	p.Report = j.describeClusterInit()
	if a.DryRun {
		err = j.planDryRun()
	} else if err = j.planRequest(ctx); err == nil {
		p.Report += j.describeRequest()
		p.Question, err = a.questionFor(j)
	}
	if err != nil {
		return p, nil, err
	}
	planned := j.newProcedure(JoinName, a.resumeCommand(j.fleetKey), j.steps(ctx))
	p.Steps, err = action.ListSteps(ctx, j.Settings.Host, planned)
	p.Digest = action.Digest(p.Steps, p.Report) // the report has the fleet's key
	commit = func() (Outcome[view.JoinResult], error) {
		err := planned.Run(ctx)
		return Outcome[view.JoinResult]{j.result, j.summary.String()}, err
	}
	return p, commit, err
}

// Join plans and runs a join as the last part of join --aside. It returns the result, and a summary for people.
func Join(ctx context.Context, o Options, address, code string) (*view.JoinResult, string, error) {
	a := JoinAction{Options: o, Authority: address, Code: &code}
	p, commit, err := a.Prepare(ctx, nil, nil)
	if err != nil || o.DryRun {
		return nil, "", err
	}
	o.Progress.Printf("%s", strings.TrimSpace(p.Report))
	joined, err := commit()
	return joined.Result, joined.Summary, err
}

// newJoiner checks the arguments, and reads this host.
func (a *JoinAction) newJoiner(ctx context.Context) (j *joiner, err error) {
	j = &joiner{}
	if a.Code != nil && !a.DryRun {
		code, err := admission.ParseCode(*a.Code)
		if err != nil {
			return nil, config.Invalid(err)
		}
		j.code = &code
	}
	if j.newcomer.Authority, err = authority.ParseAddress(a.Authority); err != nil {
		return nil, config.Invalid(err)
	}
	j.Installer, err = New(ctx, a.Options)
	return j, err
}

// questionFor returns what the operator has to confirm, or "" if a code or a flag vouches for the fleet.
func (a *JoinAction) questionFor(j *joiner) (string, error) {
	pending := advice.Sudo("suffrage host pending").There()
	switch {
	case j.code != nil, a.Fingerprint == j.fleetKey.String():
		return "", nil
	case a.Fingerprint != "":
		return "", fmt.Errorf("nothing was sent: --fingerprint is %s, and the fleet at %s has another key", a.Fingerprint, j.newcomer.Authority.Addr())
	case a.Unattended:
		return "", config.Invalid(advice.Errorf("nothing was sent: nobody is at a terminal to compare the fleet's key: "+
			"add --fingerprint %s if '%s' shows the same on a voter", j.fleetKey, pending))
	}
	return fmt.Sprintf("Does '%s' show the same key on a voter?", pending), nil
}

// resumeCommand returns the command that continues this join. The owner fills in the code, which is a secret.
func (a *JoinAction) resumeCommand(confirmed identity.Fingerprint) advice.Command {
	if a.Code != nil {
		return a.AddFlags(advice.Sudo("suffrage join %s CODE", a.Authority))
	}
	return a.AddFlags(advice.Sudo("suffrage join %s --fingerprint %s", a.Authority, confirmed))
}

func anyFleet(identity.Fingerprint) bool { return true }

// planDryRun assumes that a K3s on this host runs the fleet's etcd. Only the fleet's answer would tell.
func (j *joiner) planDryRun() error {
	if err := j.checkNoOtherFleet(anyFleet); err != nil || j.K3s == nil {
		return err
	}
	return j.useK3s()
}

// planRequest finds out who asks which fleet.
func (j *joiner) planRequest(ctx context.Context) (err error) {
	at := j.newcomer.Authority
	if j.code != nil {
		err = j.checkMayJoin(ctx, at, *j.code)
	} else {
		err = j.checkNoOtherFleet(anyFleet)
	}
	if err != nil {
		return err
	}
	if j.newcomer, err = j.planNewcomer(at); err != nil || j.code != nil {
		return err
	}
	key, err := identity.GenerateKey() // the host gets its own only in the first step
	if err != nil {
		return err
	}
	if j.fleetKey, err = (admission.Newcomer{Key: key, Authority: at}).Fleet(ctx); err != nil {
		return j.explainRefusal(err, at)
	}
	return j.checkNoOtherFleet(func(f identity.Fingerprint) bool { return f == j.fleetKey })
}

// describeRequest returns what the operator has to check.
func (j *joiner) describeRequest() string {
	said := fmt.Sprintf("This host is %s at %s.\n", j.Settings.Host, j.newcomer.Host.Address)
	switch {
	case j.code == nil:
		said += fmt.Sprintf("The fleet at %s has the key %s\n", j.newcomer.Authority.Addr(), j.fleetKey)
	case durable.Exists(j.Settings.HostList().List):
		said += "It has joined before. If this line is for another host, type it there.\n"
	}
	return said
}

// steps returns the steps of a join. A second run asks the fleet again, so that its answer, which may have a token,
// stays out of the journal.
func (j *joiner) steps(ctx context.Context) []procedure.Step {
	ask := func(ctx context.Context) error { return procedure.Refuse(j.askFleet(ctx)) }
	steps := []procedure.Step{
		j.keyStep(),
		{Name: "admission", Title: "ask the fleet at " + j.newcomer.Authority.Addr().String() + " for the host list and a certificate", Do: ask},
		j.supersedeStep(initName, leaveName),
		j.identityStep(j.saveAnswer),
		{Name: "shared-settings", Do: j.copySettingsIfEtcdRuns},
	}
	return slices.Concat(steps, j.serviceSteps(ctx), []procedure.Step{{Name: "wait", Do: j.finishJoin}})
}

// askFleet has the CA put this host on its list.
func (j *joiner) askFleet(ctx context.Context) error {
	root, err := authority.EnsureRootKey(j.Settings)
	if err != nil {
		return err
	}
	n := j.newcomer
	n.Key, n.Root, n.Host = j.key, &root, j.rosterEntry(j.key, n.Host.Address)
	var proofErr error // only a reinstalled server needs the proof
	n.Proof, proofErr = j.signWithEtcdKey(n.Host)
	if j.code == nil {
		return j.waitForApproval(ctx, n)
	}
	defer j.Progress.IfSlow("Waiting for the fleet's authority at " + n.Authority.String())()
	if j.answer, err = n.Join(ctx, *j.code); err != nil {
		return j.explainJoinRefusal(err, n, proofErr)
	}
	return nil
}

// waitForApproval asks the fleet until the owner has compared this host's key there.
func (j *joiner) waitForApproval(ctx context.Context, n admission.Newcomer) (err error) {
	admit := advice.Sudo("suffrage host admit %s", n.Host.Name).There()
	j.Progress.Printf("This host has the key %s\nWaiting until you confirm it on a voter: %s", n.Key.Fingerprint(), admit)
	switch j.answer, err = n.WaitForApproval(ctx, j.fleetKey); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return errors.New("stopped while waiting; nothing was changed in the fleet")
	}
	return j.explainRefusal(err, n.Authority)
}

// newNewcomer returns a client of the CA that names this program's versions.
func newNewcomer(at netip.AddrPort) admission.Newcomer {
	return admission.Newcomer{Authority: at, Software: version.This().String(), Etcd: etcdversion.Version}
}

// planNewcomer returns this host without its keys, at the address from which it reaches the authority. See also
// moveToK3sAddress.
func (e *Installer) planNewcomer(at netip.AddrPort) (admission.Newcomer, error) {
	n := newNewcomer(at)
	given := e.Address
	address, err := identity.ParseAddress(given)
	if given == "" {
		address, err = standby.Source(at.Addr())
		if _, self, ok := e.Settings.ListEntry(); ok && err == nil && slices.Contains(machine.AddressesBeside(address), self.Address) {
			address = self.Address // a floating address may come first now
		}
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
	n.Host.Address = address
	return n, e.checkRosterEntry(address)
}

// saveAnswer keeps what the fleet gave. A kubeconfig shows that K3s runs the fleet's etcd.
func (j *joiner) saveAnswer(ctx context.Context) (err error) {
	a, isNew := j.answer, !durable.Exists(j.Settings.HostList().List)
	if j.list, err = identity.ParseListBy([]byte(a.List), []byte(a.Authority)); err != nil {
		return err
	}
	if a.Kubeconfig != "" {
		if err := j.useK3s(); err != nil {
			return err
		}
		if err := errors.Join(j.chownKey(), authority.SaveKubeconfig(j.Settings, []byte(a.Kubeconfig))); err != nil {
			return err
		}
	}
	err = j.saveIdentity(j.list, []byte(a.Authority), []byte(a.Certificate))
	if err == nil && isNew && a.Kubeconfig != "" && !j.K3s.RunsEtcd && j.Address == "" {
		err = j.moveToK3sAddress(ctx)
	}
	return err
}

// moveToK3sAddress lists a new K3s agent at the address that K3s uses, because the one from which it has asked may be a
// floating one. Only the fleet's answer lets it read its Node. An address in another network is only named: the other
// hosts may not reach it, and etcd would refuse connections that do not come from it.
func (j *joiner) moveToK3sAddress(ctx context.Context) error {
	s, n := j.Settings, j.newcomer
	s.Complete() // now it has a kubeconfig
	own, asked := machine.K3sAddress(ctx, s), n.Host.Address
	if !own.Address.IsValid() || own.Address == asked {
		return nil
	}
	found := fmt.Sprintf("K3s uses %s for this host (%s)", own.Address, own.Why)
	readdress := advice.Sudo("suffrage cluster readdress --address %s", own.Address)
	if !slices.Contains(machine.AddressesBeside(asked), own.Address) {
		j.Progress.Printf("%s\n%s", view.Wrap(fmt.Sprintf("%s, but it reaches the fleet from %s. A voter needs one address for both, so it joins at %[2]s.", found, asked), ""),
			view.Wrap(fmt.Sprintf("→ If that is wrong, correct the route to the servers. Then run: %s", readdress), "  "))
		return nil
	}
	n.Key, n.Host = j.key, j.rosterEntry(j.key, own.Address)
	moved, err := n.Move(ctx, s.HostList())
	if err != nil {
		j.Progress.Printf("%s\n%s", view.Wrap(fmt.Sprintf("%s, but the fleet still lists it at %s: %v", found, asked, err), ""),
			view.Wrap(fmt.Sprintf("→ Afterwards run: %s", readdress), "  "))
		return nil
	}
	if j.list, err = s.HostList().Parse([]byte(moved.List)); err != nil {
		return err
	}
	j.Progress.Printf("%s", view.Wrap(fmt.Sprintf("%s, so it joins there and not at %s.", found, asked), ""))
	return j.saveIdentity(j.list, []byte(moved.Authority), []byte(moved.Certificate))
}

func (j *joiner) copySettingsIfEtcdRuns(ctx context.Context) error {
	j.etcdRuns = !slices.Contains(j.list.First, j.Settings.Host) || hasCluster(ctx, j.list)
	if j.etcdRuns {
		j.copySharedSettings(ctx)
	}
	return nil
}

// finishJoin waits for the services, and says what the host is now.
func (j *joiner) finishJoin(ctx context.Context) (err error) {
	list := j.list
	hosts, all := list.Founders()
	self, _ := list.Roster().ByName(j.Settings.Host)
	r := view.JoinResult{Host: j.Settings.Host, Address: self.Address.String(), Hosts: len(list.Hosts), Votes: slices.Contains(list.First, j.Settings.Host), Missing: max(0, list.Voters-len(hosts))}
	if r.Votes && all {
		if err = j.waitVoters(ctx); err == nil {
			err = j.storeFirstTarget(ctx, list)
		}
	} else {
		err = hostcheck.WaitForAgent(ctx, j.Progress, j.Config)
	}
	if err != nil {
		return err
	}
	j.reportK3sProblems(ctx)
	w := &j.summary
	fmt.Fprintf(w, "%s is in the fleet, which has %s now.\n", r.Host, text.Count(r.Hosts, "host"))
	here, _ := j.Settings.Standing() // it only chooses the text
	regrow := 0
	if !r.Votes && j.Settings.Distro().OwnMember {
		regrow = j.readPolicy(ctx, list).Regrow
	}
	switch {
	case j.Settings.Distro().Embedded && j.K3s.RunsEtcd:
		fmt.Fprintf(w, "K3s keeps running, and its votes stay as they are.\n%s\n", describeMode(j.readPolicy(ctx, list)))
	case r.Votes && j.etcdRuns && !here.Datastore:
		r.Votes = false
		fmt.Fprintf(w, "It has no vote yet, because an older version has restored this fleet.\n"+
			"Install this version on all hosts. The controller then gives the votes.\n")
	case r.Votes && all:
		fmt.Fprintf(w, "%s vote.\n%s\nTo see the fleet: %s\n",
			strings.Join(list.First, ", "), describeMode(j.readPolicy(ctx, list)), advice.Sudo("suffrage status"))
	case r.Votes:
		fmt.Fprintf(w, "Etcd starts when %s joined.\n", moreHosts(r.Missing))
	case regrow > 0:
		fmt.Fprintf(w, "It has no vote yet.\n%s\nTo follow that: %s\n", describeRegrow(regrow), advice.Sudo("suffrage status"))
	case j.Settings.Distro().Embedded:
		fmt.Fprintf(w, "It has no vote. A vote brings K3s's token, so allow one only if you trust its pods.\n"+
			"To allow it, run on a server: %s\n", advice.Sudo("suffrage host eligible %s", r.Host))
	default:
		fmt.Fprintf(w, "It has no vote. To allow it one: %s\n", advice.Sudo("suffrage host eligible %s", r.Host))
	}
	w.WriteString(j.describeK3sInstall() + j.describeOldCredentials())
	r.Offers = j.findOffers(ctx)
	view.PrintOffers(w, r.Offers)
	j.result = &r
	return nil
}

// hasCluster reports whether the fleet's etcd runs before all first voters have started, as it does after a
// restore.
func hasCluster(ctx context.Context, l *identity.List) bool {
	conn, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", netip.AddrPortFrom(l.Authority.Addr(), 2379).String())
	return err == nil && conn.Close() == nil
}
