package authority

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// revocationWait is how long members get to apply a new host list.
const revocationWait = 10 * time.Second

// Limit says how far a removal may go to shut a host out.
type Limit int

const (
	// NoLimit allows a new CA, and the restarts of etcd that it needs.
	NoLimit Limit = iota
	// NoRestarts allows a new CA only if no etcd restarts for it.
	NoRestarts
	// KeepCA allows only a revocation.
	KeepCA
)

// Remove is the action that takes a host without a vote out of the fleet. It opens its own clients, because it also
// works before the fleet has a cluster.
type Remove struct {
	Config, Host string
	// Limit is raised from NoRestarts to NoLimit by a yes to the preview's question.
	Limit    Limit
	Progress fleet.Progress
}

// Prepare asks if etcd would restart beyond the limit, and names the hosts that block a new CA. With other limits
// there is nobody to ask, so only the removal itself checks.
func (a *Remove) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[view.HostRemoved], err error) {
	limit := a.Limit
	if limit == NoRestarts {
		if p, err = a.previewNewCA(ctx); p.Question != "" {
			limit = NoLimit
		}
	}
	p.Digest = action.Digest(a.Host, p.Question)
	return p, func() (view.HostRemoved, error) { return removeHost(ctx, a.Config, a.Progress, a.Host, limit) }, err
}

// previewNewCA is empty unless the host list shows that a revocation will not be enough.
func (a *Remove) previewNewCA(ctx context.Context) (p action.Preview, err error) {
	s, err := settings.Load(a.Config)
	if err != nil {
		return p, err
	}
	l, err := s.HostList().LoadList()
	if err != nil || l.Founding() || l.IsRevocable(a.Host) {
		return p, nil // the removal explains a missing list
	}
	if _, listed := l.Roster().ByName(a.Host); listed {
		if _, err := checkRemovable(ctx, a.Progress, s, a.Host); err != nil {
			return p, fmt.Errorf("nothing was changed: %w", err)
		}
	} else if l.IsRevoked(a.Host) || !slices.Contains(l.Exposed(), a.Host) {
		return p, nil
	}
	f, err := fleet.Open(a.Config, a.Progress)
	if err != nil {
		return p, nil // the result says why the CA stays
	}
	defer f.Close()
	state, err := f.Inspect(ctx)
	if err != nil {
		return p, nil
	}
	p.Report = WarnOfSilentHosts(state.Inputs.View, a.Host)
	if s.Distro().OwnMember && checkUnattended(ctx, f, state.Inputs.View, a.Host) == nil {
		p.Report = fmt.Sprintf("%s cannot be revoked, so only a new CA shuts it out.\n  → To put that off: %s\n",
			a.Host, advice.Sudo("suffrage host remove %s --keep-ca", a.Host))
		p.Question = rotationQuestion(s.Distro())
	}
	return p, nil
}

// removeHost takes a host without a vote off the signed list, and shuts it out. It continues an interrupted run.
func removeHost(ctx context.Context, path string, progress fleet.Progress, name string, limit Limit) (r view.HostRemoved, err error) {
	r.Host = name
	if r.Founded, err = takeOffListOnce(ctx, path, progress, name); err != nil {
		return r, err
	}
	f, err := fleet.Open(path, progress)
	if err != nil {
		r.Why = err.Error()
		return r, nil
	}
	defer f.Close()
	r.K3s = f.Settings.Distro().Embedded
	if r.Founded {
		EndMaintenanceOfRemoved(ctx, f, name)
	}
	ShutOutRemoved(ctx, f, &r, limit)
	if ctx.Err() != nil && !r.ShutOut {
		return r, advice.Errorf("stopped: %s is off the host list, but it is not shut out yet\n  → To continue: %s",
			name, advice.Sudo("suffrage host remove %s", name))
	}
	return r, nil
}

// ShutOutRemoved ends all credentials that a removed host got from Suffrage, and notes the result in r. It replaces
// the CA only if a revocation is not enough, and only if that needs nobody's help.
func ShutOutRemoved(ctx context.Context, f *fleet.Client, r *view.HostRemoved, limit Limit) {
	l, err := f.Settings.HostList().LoadList()
	if err != nil {
		r.Why = err.Error()
		return
	}
	reason := r.Host + " cannot be revoked"
	if l.IsRevoked(r.Host) {
		switch state, err := waitForRevocations(ctx, f); {
		case err != nil:
			r.Why = err.Error()
			return
		case len(state.Accepting) > 0:
			reason = "etcd on " + strings.Join(state.Accepting, ", ") + " runs without the revocation list"
		case len(state.Unknown) > 0:
			r.Revoked, r.Why = true, strings.Join(state.Unknown, "; ")
			return
		case !state.Retiring || limit == KeepCA && !l.Replacing():
			r.Revoked, r.ShutOut = true, true
			return
		default:
			reason = "that was due already"
		}
	}
	if limit == KeepCA {
		r.Why = "you chose --keep-ca"
	} else if err := rotateUnattended(ctx, f, reason, limit); err != nil {
		r.Why = err.Error()
		if silent, ok := errors.AsType[*silentHostsError](err); ok {
			r.Help = silent.help
		}
	} else {
		r.ShutOut = true
	}
}

// waitForRevocations has the CA test the members, until all of them refuse the revoked hosts or their time is up.
func waitForRevocations(ctx context.Context, f *fleet.Client) (admission.Revocations, error) {
	request := admission.OwnerRequest{Etcd: etcdAddresses(fleet.Observe(ctx, f.Settings.Etcd, f.Roster()).Members)}
	for end := time.Now().Add(revocationWait); ; {
		var state admission.Revocations
		err := Call(ctx, f.Settings.Path, f.Progress, "revocations", request, &state)
		if err != nil || state.Enforced() || time.Now().After(end) {
			return state, err
		}
		if !poll.Sleep(ctx, pollInterval) {
			return state, ctx.Err()
		}
	}
}

// takeOffListOnce is TakeOffList, unless an earlier run has done that.
func takeOffListOnce(ctx context.Context, path string, progress fleet.Progress, name string) (founded bool, err error) {
	s, err := settings.Load(path)
	if err != nil {
		return false, err
	}
	if l, err := s.HostList().LoadList(); err == nil {
		if _, listed := l.Roster().ByName(name); !listed && (slices.Contains(l.Exposed(), name) || l.IsRevoked(name)) {
			return !l.Founding(), nil
		}
	}
	return TakeOffList(ctx, path, progress, name)
}

// EndMaintenanceOfRemoved ends the maintenance of a host that leaves the fleet. That host never runs host up, and
// while it has the maintenance lock no voter may restart.
func EndMaintenanceOfRemoved(ctx context.Context, f *fleet.Client, host string) {
	actor := action.Actor{By: action.CurrentUser(), Reason: "it has left the fleet"}
	switch d, err := action.AbandonMaintenance(ctx, f, actor, host); {
	case err != nil && ctx.Err() == nil:
		f.Progress.Printf("warning: %s may still be in maintenance: %v\n  → If status shows that, run %s",
			host, err, advice.Sudo("suffrage host up %s --gone", host).On("a voter"))
	case err == nil && d != nil:
		f.Progress.Printf("The maintenance of %s has ended.", host)
	}
}

// TakeOffList has the CA remove a host from the signed list. It refuses a host that has a vote, or may get one.
// founded is true if the fleet's first cluster was made.
func TakeOffList(ctx context.Context, path string, progress fleet.Progress, name string) (founded bool, err error) {
	s, _, roster, err := settings.LoadHost(path)
	if err != nil {
		return false, err
	}
	if err := s.CheckHost(roster, name); err != nil {
		return false, err
	}
	survivor := fleet.CheckNotSurvivor(s, roster, name)
	if founded, err = checkRemovable(ctx, progress, s, name); err != nil {
		return false, fmt.Errorf("nothing was changed: %w", cmp.Or(survivor, err))
	}
	if survivor != nil { // no refusal, because a stolen standby could then prevent its own removal
		progress.Printf("warning: %s says that it has replaced this cluster; its removal ends that alarm", name)
	}
	return founded, Call(ctx, path, progress, "remove", admission.OwnerRequest{Host: name, Founded: founded}, &admission.OwnerRequest{})
}

// checkRemovable refuses a host that has a vote, or may get one. founded is true if the fleet's first cluster was
// made.
func checkRemovable(ctx context.Context, progress fleet.Progress, s settings.Settings, name string) (founded bool, err error) {
	defer progress.IfSlow("Waiting for etcd, to see whether " + name + " has a vote")()
	if l, err := s.HostList().LoadList(); err == nil && l.Voters > 0 {
		here, err := s.Standing()
		if err != nil {
			return false, err
		}
		if hosts, _ := l.Founders(); len(hosts) < l.Voters && here.Record == nil {
			return false, nil // no cluster was made yet
		}
	}
	if err := checkNotInOperation(ctx, s.Path, progress, name); err != nil {
		return false, err
	}
	other := s
	other.Host = name
	switch role, err := fleet.MemberRole(ctx, other); {
	case err != nil:
		return false, fmt.Errorf("whether %s has a vote is not known: %w", name, err)
	case role == "voter" && hasSilentMember(ctx, s, name):
		return false, advice.Errorf("%s is a voter, and its etcd does not answer\n  → If it is gone for good: %s",
			name, advice.Sudo("suffrage host replace %s", name))
	case role == "voter" && s.Distro().Embedded && hasSilentAgent(ctx, s, name): // a swap would refuse
		return false, RefuseAgentlessVoter(s, name)
	case role != "":
		return false, advice.Errorf("%s is a %s: move its vote away first: %s",
			name, role, advice.Sudo("suffrage swap %s OTHER --any-mode", name))
	}
	return true, nil
}

// hasSilentMember reports whether the host has a member that does not answer. A swap cannot move its vote.
func hasSilentMember(ctx context.Context, s settings.Settings, name string) bool {
	roster, err := s.HostList().Load()
	return err == nil && slices.ContainsFunc(fleet.Observe(ctx, s.Etcd, roster).Members, func(m membership.Member) bool {
		return m.Host == name && !m.Responding
	})
}

// checkNotInOperation refuses a host that the open operation changes: it may be about to get a vote.
func checkNotInOperation(ctx context.Context, path string, progress fleet.Progress, name string) error {
	f, err := fleet.Open(path, progress)
	if err != nil {
		return err
	}
	defer f.Close()
	switch open, err := f.OpenOperation(ctx); {
	case err != nil:
		return err
	case open != nil && slices.Contains(open.About(), name):
		return advice.Errorf("operation %s is open and changes %s: wait until it has ended: %s",
			open.ID, name, advice.Run("suffrage operations show %s", open.ID))
	}
	return nil
}
