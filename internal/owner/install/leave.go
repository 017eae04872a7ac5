package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// LeaveAction takes this host out of its fleet, and restores its files. It continues an interrupted run.
type LeaveAction struct {
	// Config is the path of the settings file.
	Config   string
	Progress fleet.Progress

	// These are of the last plan. Only NeedsConfirmation and Changes read them afterwards.
	leaver *uninstaller
	asks   bool
}

// uninstaller is a host that leaves its fleet.
type uninstaller struct {
	leaveState
	s    settings.Settings
	h    leaving.Host
	list *identity.List // nil: a person writes the fleet's roster, or the list is aside or unreadable
	// listErr says why a signed host list cannot be read.
	listErr error
	// removed: the other hosts have taken this one out while it was down.
	removed bool
	// listIsAside: an interrupted run has passed all checks, and has moved the host list aside.
	listIsAside bool
	progress    fleet.Progress
	// holds keep an old datastore from starting, and restores undo standby.Prepare. did are the changes that this run has made.
	holds, restores, did []string
	// The warnings about this host's files, and about what stays in the fleet, are among did too.
	hostWarnings, fleetWarnings []string
	// nextSteps say how a K3s that does not run goes on.
	nextSteps []string
	// k3s says what becomes of K3s. It is zero unless K3s runs the fleet's etcd.
	k3s leaving.Departure
}

// leaveState is in the journal, because the last steps run when the host list is gone.
type leaveState struct {
	Host string `json:"host"`
	// Signed is true if the fleet has a signed host list.
	Signed bool `json:"signed"`
	// HasAuthority is true if the fleet's CA is on this host.
	HasAuthority bool `json:"has_authority"`
	// Unlisted is true once the host has had no vote, and is off the list. etcd refuses it from then on.
	Unlisted bool `json:"unlisted"`
	// Remaining are the hosts that stay in the fleet although its CA leaves.
	Remaining []string `json:"remaining,omitempty"`
	// InOtherCluster is true if K3s's server has other CAs than the fleet's cluster.
	InOtherCluster bool `json:"in_other_cluster,omitempty"`
	// HoldsK3s is true if K3s's server stays off. The signs of an old datastore go with the host list.
	HoldsK3s bool `json:"holds_k3s,omitempty"`
}

// Prepare refuses a host that Suffrage's own etcd needs. The last host ends that etcd, so it needs a confirmation.
// Beside K3s's embedded etcd every host may leave, and a confirmation says what that costs.
func (a *LeaveAction) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, commit action.Commit[view.StandbyDone], err error) {
	if os.Geteuid() != 0 {
		return p, nil, config.Invalid(advice.Errorf("only root can take a host out: %s", advice.Sudo("suffrage leave")))
	}
	l := &uninstaller{progress: a.Progress}
	if err := l.readHost(ctx, a.Config); err != nil {
		return p, nil, err
	}
	l.h.Warn = func(warning string) { l.hostWarnings = append(l.hostWarnings, warning) }
	if err := l.checkMayLeave(ctx); err != nil {
		return p, nil, fmt.Errorf("nothing was changed: %w", err)
	}
	if err := l.planRestores(ctx); err != nil {
		return p, nil, err
	}

	a.leaver = l
	switch {
	case a.endsFleet():
		p.Report, p.Phrase = l.describeEnd(), "end the fleet of "+l.s.Host
	case l.h.K3s != nil:
		p = l.previewK3s(ctx)
	}
	a.asks = p.Phrase != "" || p.Question != ""

	planned := l.newProcedure()
	p.Steps, err = action.ListSteps(ctx, l.s.Host, planned)
	// The lines of the steps are left out, because they change whenever a service restarts.
	p.Digest = action.Digest(p.Phrase, p.Question, l.s.Data, l.leaveState, l.k3s.Unit, l.k3s.Outcome, l.k3s.Sign, l.k3s.LacksDisk)
	commit = func() (view.StandbyDone, error) {
		if a.endsFleet() && !l.isLastMember(ctx) {
			return a.Changes(), advice.Errorf("nothing was changed: another host has joined meanwhile: %s", advice.Sudo("suffrage host list"))
		}
		err := planned.Run(ctx)
		if err == nil {
			l.noteStoppedK3s(ctx)
		}
		return a.Changes(), err
	}
	return p, commit, err
}

// NeedsConfirmation reports whether the plan has a question or a phrase.
func (a *LeaveAction) NeedsConfirmation() bool { return a.asks }

// endsFleet reports whether the plan ends the fleet's etcd.
func (a *LeaveAction) endsFleet() bool {
	return a.leaver != nil && a.leaver.h.EndsCluster && !a.leaver.removed
}

// Changes lists what the steps have done, also after an error.
func (a *LeaveAction) Changes() view.StandbyDone {
	if a.leaver == nil {
		return view.StandbyDone{}
	}
	return view.StandbyDone{Host: a.leaver.s.Host, Did: slices.Concat(a.leaver.did, a.leaver.nextSteps)}
}

// readHost reads what this host is to its fleet. The journal tells what an interrupted run has already taken away.
func (l *uninstaller) readHost(ctx context.Context, path string) error {
	interrupted, err := unfinished.JournalAt(path).Load(leaveName, &l.leaveState)
	if err != nil {
		return err
	}
	if interrupted != nil && slices.Contains(interrupted.Done, restoreStep) && !durable.Exists(path) {
		l.s = settings.Default() // leave removes only settings with the usual paths
		l.s.Path, l.s.Host = path, l.Host
		l.s.Complete()
		l.h.Host, l.listIsAside = machine.NewStandby(l.s, nil), true
		return nil
	}
	if l.h, l.s, err = loadLeaving(path); err != nil {
		return err
	}
	if l.listIsAside = l.Signed && !durable.Exists(l.s.HostList().List); l.listIsAside {
		return nil
	}
	if l.list, err = l.s.HostList().LoadList(); err != nil {
		l.list = nil
		if durable.Exists(l.s.HostList().List) {
			l.listErr = err
		}
	}
	if l.removed = fleet.IsUnlisted(ctx, l.s); l.removed {
		l.h.EndsCluster = l.h.K3s == nil // its member belongs to no cluster
	}
	l.Host, l.Signed = l.s.Host, l.list != nil || l.listErr != nil
	l.HasAuthority = l.list != nil && !l.removed && l.list.Signer().Name == l.s.Host
	l.Remaining = l.listRemaining()
	return nil
}

// listRemaining returns the other listed hosts, if this one has their CA.
func (l *uninstaller) listRemaining() (names []string) {
	if !l.HasAuthority {
		return nil
	}
	for _, h := range l.list.Hosts {
		if h.Name != l.s.Host {
			names = append(names, h.Name)
		}
	}
	return names
}

// planRestores refuses a host that may have a vote, unless it is the last one.
func (l *uninstaller) planRestores(ctx context.Context) (err error) {
	defer l.progress.IfSlow("Checking whether this host has a vote")()
	l.restores, err = l.h.Remove(ctx, true, l.readRole)
	if errors.Is(err, leaving.ErrMember) && l.isLastMember(ctx) {
		l.h.EndsCluster = true
		l.restores, err = l.h.Remove(ctx, true, l.readRole)
	}
	return err
}

// readRole returns this host's role in etcd's member list, or "".
func (l *uninstaller) readRole(ctx context.Context) (string, error) {
	if l.Unlisted || l.listIsAside {
		return "", nil
	}
	return fleet.MemberRole(ctx, l.s)
}

// describeEnd says what the owner confirms on the last host.
func (l *uninstaller) describeEnd() string {
	return fmt.Sprintf(`%s is the fleet's last host. Its etcd ends, and its clients lose it.
The data are kept in %s.removed-TIME.
To stop Suffrage and keep etcd, run this instead:
  %s
`, l.s.Host, l.s.Data, advice.Sudo("systemctl disable --now suffrage-controller suffrage-agent suffrage-authority"))
}

// isLastMember reports whether this is the fleet's only host now, and its etcd names no other member.
func (l *uninstaller) isLastMember(ctx context.Context) bool {
	list, err := l.s.HostList().LoadList()
	if err != nil || !l.HasAuthority || len(list.Hosts) > 1 || l.h.K3s != nil {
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
	if has, err := datafence.HasDatastore(dataDir); err == nil && !has {
		return true
	}
	_, others, err := member.ListedIn(dataDir)
	return err == nil && len(others) == 0
}

// checkMayLeave refuses a host without which Suffrage's own etcd could not go on. K3s's embedded etcd needs no host's
// Suffrage, so there it only finds out what becomes of K3s.
func (l *uninstaller) checkMayLeave(ctx context.Context) error {
	if l.h.K3s != nil {
		return l.planDeparture(ctx)
	}
	if len(l.Remaining) > 0 && l.list != nil {
		return advice.Errorf("%s has the fleet's authority, which lets hosts in and renews certificates, so it leaves last: "+
			"first run '%s' on %s; or, %s",
			l.s.Host, advice.Sudo("suffrage leave").There(), strings.Join(l.Remaining, ", "), admission.HowToMove(l.list))
	}
	return checkDatastoreUnused(ctx, l.s)
}

// checkDatastoreUnused refuses to take the endpoint away from a K3s that has run with it.
func checkDatastoreUnused(ctx context.Context, s settings.Settings) error {
	if !durable.Exists(localk3s.DatastoreDropInFile(s)) {
		return nil
	}
	if k, err := (localk3s.Finder{Systemd: services.LocalManager()}).Find(ctx); err != nil || k == nil &&
		!durable.Exists(localk3s.TokenFile(s)) {
		return err
	}
	return advice.Errorf("K3s on %s keeps its data in the fleet's etcd, and would lose them\n  → To give K3s its data back: %s\n  → Or first uninstall K3s here: %s",
		s.Host, advice.Sudo("suffrage cluster release"), advice.Sudo("k3s-uninstall.sh"))
}
