package recovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/nextstep"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// ReplaceHost takes a dead or reinstalled host out of the fleet, and gives its vote to another host. etcd and the
// host list show which steps are done, so a second run continues the first, also on another voter.
type ReplaceHost struct {
	action.Actor
	Host string
}

// Prepare refuses a host that answers. It needs no confirmation once the host is off the list. If no standby can take
// the vote, the steps end early with a join line in Next.
func (a *ReplaceHost) Prepare(ctx context.Context, f *fleet.Client, read action.StateFunc) (action.Preview, action.Commit[view.HostReplaced], error) {
	r := &replacer{Actor: a.Actor, Host: a.Host}
	p, err := r.planReplacement(ctx, f, read)
	if err != nil {
		return p, nil, err
	}
	result := view.HostReplaced{}
	result.Host, result.K3s = a.Host, f.Settings.Distro().Embedded
	steps := r.newProcedure(f, &result)
	p.Steps, err = action.ListSteps(ctx, f.Settings.Host, steps)
	p.Digest = action.Digest(p.Report, p.Steps)
	p.Report += r.blockers // not in the digest: the owner may switch them on before confirming
	return p, func() (view.HostReplaced, error) {
		err := steps.Run(ctx)
		return result, err
	}, err
}

// replacer is one run of ReplaceHost.
type replacer struct {
	action.Actor
	Host string

	dead     bool   // the host on the list is the one that is gone
	memberID string // its member, as the owner confirmed it
	// permitted is true if the mode is not active. Then the requests carry their own permission.
	permitted bool
	// blockers is a warning about the hosts that would keep the CA from being replaced, or "".
	blockers string
}

// planReplacement finds out what is left to do, and describes it.
func (a *replacer) planReplacement(ctx context.Context, f *fleet.Client, read action.StateFunc) (p action.Preview, err error) {
	s, l, err := machine.LoadListAsRoot(f.Settings.Path, advice.Sudo("suffrage host replace %s", a.Host))
	if err != nil {
		return p, err
	}
	if !text.IsHostName(a.Host) { // it becomes a part of a file's name
		return p, cmp.Or(f.CheckHosts([]string{a.Host}), config.Invalid(fmt.Errorf("%.70q is no host's name", a.Host)))
	}
	if l.Founding() {
		return p, advice.Errorf("nothing was changed: the fleet still waits for its first voters\n  → To take a host out: %s",
			advice.Sudo("suffrage host remove %s", a.Host))
	}
	if err := fleet.CheckNotSurvivor(s, l.Roster(), a.Host); err != nil {
		return p, fmt.Errorf("nothing was changed: %w", err)
	}
	state, err := read(ctx)
	if err != nil {
		return p, err
	}
	in := state.Inputs
	if in.View.Error != "" {
		return p, advice.Errorf("nothing was changed: %s\n  → %s says what to do first", in.View.Error, advice.Sudo("suffrage status"))
	}
	mode, err := readMode(ctx, f)
	if err != nil {
		return p, err
	}
	a.permitted = in.Policy.Mode != membership.Active
	h, listed := in.View.HostNamed(a.Host)
	if err := a.checkNotReturned(in); err != nil {
		return p, err
	}
	m, hasMember := memberOf(in.View, a.Host)
	lacksVoter := wantedVoters(in, a.Host) > len(in.View.Voters())
	// An earlier run has begun if the host is exposed or revoked, or if it is off the list and work is left.
	exposed := slices.Contains(l.Exposed(), a.Host)
	revoked := l.IsRevoked(a.Host) && (!listed || lacksVoter)
	inJournal := durable.Exists(unfinished.Journal(s).File(a.entryName()))
	workLeft := !listed && (lacksVoter || a.formerMode(mode) != "" || inJournal)
	begun := exposed || revoked || workLeft
	a.dead = listed && !h.Reachable && !m.Responding && a.Host != s.Host
	if blockers := authority.WarnOfSilentHosts(in.View, a.Host); blockers != "" && (exposed && !l.IsRevoked(a.Host) || a.dead && !l.IsRevocable(a.Host)) {
		a.blockers = blockers + fmt.Sprintf("Until then the old %s is not shut out. The other steps do not wait for that.\n", a.Host)
	}
	switch {
	case a.dead:
	case begun:
		return p, nil
	case a.formerMode(mode) != "":
		return p, advice.Errorf("%s answers again, so it is not replaced\n  → To end the interrupted replacement: %s",
			a.Host, advice.Sudo("suffrage mode %s", a.formerMode(mode)))
	case !listed:
		return p, f.CheckHosts([]string{a.Host})
	case s.Distro().Embedded && m.Responding && !h.Reachable:
		return p, procedure.Obsolete(a.entryName(), fmt.Errorf("nothing was changed: %w", authority.RefuseAgentlessVoter(s, a.Host)))
	default:
		return p, procedure.Obsolete(a.entryName(), a.refuseAnsweringHost(in.View))
	}
	var steps []string
	if l.Signer().Name == a.Host {
		if !slices.Contains(l.Holders(), s.Host) {
			return p, fmt.Errorf("nothing was changed: the CA was on %s, and %w", a.Host, authority.ExplainNoCopy(s.Host, l))
		}
		steps = append(steps, "take the CA over on "+s.Host)
	}
	a.memberID = m.ID
	if hasMember {
		if err := a.checkRemoval(in); err != nil {
			return p, err
		}
		steps = append(steps, "save a snapshot, and remove its member "+m.ID)
	}
	steps = append(steps, "take its key off the host list")
	if hasMember || lacksVoter {
		steps = append(steps, "give its vote to a standby, or print the line for a new host")
	}
	last := "replace the CA"
	if l.IsRevocable(a.Host) {
		last = "revoke its certificates\n- if that is not enough, replace the CA"
	}
	if s.Distro().OwnMember {
		last += ", which restarts etcd on one voter after the other"
	}
	steps = append(steps, last)
	p.Report = fmt.Sprintf("%s does not answer. This will:\n- %s\n", a.Host, strings.Join(steps, "\n- "))
	if (hasMember || lacksVoter) && a.permitted {
		p.Report += fmt.Sprintf("The mode stays %s. The controller makes only these changes.\n", in.Policy.Mode)
	}
	p.Phrase = "replace " + a.Host
	return p, nil
}

// checkNotReturned refuses a K3s server that is off the host list, but is one voter too many. Only its member is left to remove.
func (a *replacer) checkNotReturned(in membership.Inputs) error {
	for _, m := range in.View.Voters() {
		if m.Host == "" && in.HostToRemove(m) == a.Host && len(in.View.Voters()) > in.Policy.Target {
			return advice.Errorf("nothing was changed: %s is not in the host list, but its K3s votes\n  → %s",
				a.Host, diagnosis.Finish(in, in.ReturnedVoterAdvice(m)))
		}
	}
	return nil
}

// refuseAnsweringHost names the right command for a host that is not dead.
func (a *replacer) refuseAnsweringHost(v membership.View) error {
	switch m, hasMember := memberOf(v, a.Host); {
	case hasMember && !m.Responding:
		return advice.Errorf("nothing was changed: the agent of %s answers, so only its etcd is gone\n  → To remove that member: %s",
			a.Host, advice.Sudo("suffrage remove-dead %s --any-mode", a.Host))
	case hasMember:
		return advice.Errorf("nothing was changed: %s answers\n  → To move its vote: %s",
			a.Host, advice.Sudo("suffrage swap %s OTHER --any-mode", a.Host))
	default:
		return advice.Errorf("nothing was changed: %s answers\n  → To take it out: %s", a.Host, advice.Sudo("suffrage host remove %s", a.Host))
	}
}

// checkRemoval refuses if the controller would not remove the dead member now. It asks the same guards.
func (a *replacer) checkRemoval(in membership.Inputs) error {
	if a.isRemovalUnderWay(in) {
		return nil
	}
	if in.Open != nil {
		return advice.Errorf("nothing was changed: operation %s is open\n  → If it waits for %s: %s",
			in.Open.ID, a.Host, nextstep.Permit(in, advice.Sudo("suffrage operations stop %s", in.Open.ID)))
	}
	in.Request = new(a.removalRequest())
	in.Request.Member = a.memberID
	if d := membership.Decide(in); d.Kind != membership.Planned {
		return action.Refuse(d.Refusals, in, "nothing was changed: the member of %s cannot be removed now", a.Host)
	}
	return nil
}

func (a *replacer) removalRequest() membership.Request {
	return membership.Request{Dead: a.Host, By: a.By, At: time.Now().UTC(), Reason: a.Reason, Permitted: a.permitted}
}

// isRemovalUnderWay reports whether an earlier run has requested the removal.
func (a *replacer) isRemovalUnderWay(in membership.Inputs) bool {
	requested := in.Request != nil && in.Request.Dead == a.Host
	running := in.Open != nil && in.Open.Change() == membership.RemoveDead && in.Open.Out == a.Host
	return requested || running
}

// wantedVoters is the number of voters before the host's member was removed as dead. It is 0 if that was not
// done, if the fleet has had that number again since, if the owner has asked for another one, or if that member was one
// too many.
func wantedVoters(in membership.Inputs, host string) int {
	most := 0
	for _, op := range in.Operations { // the newest first
		if op.Change() == membership.RemoveDead && op.Out == host && op.Outcome == membership.Completed {
			want := (len(op.MembersAfter) + 1) | 1 // with the dead member, rounded up to an odd number
			otherTarget := in.Request != nil && in.Request.Target != 0 && in.Request.Target != want
			wasExtra := len(op.MembersAfter) == in.Policy.Target
			if most < want && !otherTarget && !wasExtra {
				return want
			}
			return 0
		}
		if op.Change() == membership.Shrink {
			return 0
		}
		most = max(most, len(op.MembersAfter))
	}
	return 0
}

func memberOf(v membership.View, host string) (membership.Member, bool) {
	i := slices.IndexFunc(v.Members, func(m membership.Member) bool { return m.Host == host })
	if i < 0 {
		return membership.Member{}, false
	}
	return v.Members[i], true
}

// modeReasonPrefix begins the reason with which older versions set mode active for a replacement. The former
// mode follows it.
func (a *replacer) modeReasonPrefix() string {
	return "for host replace " + a.Host + "; afterwards "
}

// formerMode is the mode to return to after an older version's interrupted run. Otherwise it is "".
func (a *replacer) formerMode(now view.Mode) string {
	if mode, ok := strings.CutPrefix(now.Reason, a.modeReasonPrefix()); ok && slices.Contains(membership.Modes, mode) {
		return mode
	}
	return ""
}

// restoreFormerMode ends the active mode that an older version's interrupted run has left on.
func (a *replacer) restoreFormerMode(ctx context.Context, f *fleet.Client) error {
	mode, err := readMode(ctx, f)
	former := a.formerMode(mode)
	if err != nil || former == "" {
		return err
	}
	if _, err = (action.SetMode{Actor: action.Actor{By: a.By, Reason: "as before host replace"}, Mode: former}).Apply(ctx, f); err == nil {
		f.Progress.Printf("The mode is %s again.", former)
	}
	return err
}

func readMode(ctx context.Context, f *fleet.Client) (mode view.Mode, err error) {
	err = f.Call(ctx, func(ctx context.Context) error {
		p, err := etcd.LoadPolicy(ctx, f.KV)
		mode = view.NewMode(f, p)
		return err
	})
	return mode, err
}
