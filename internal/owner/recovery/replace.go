package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// ReplaceHost takes a dead or reinstalled host out of the fleet, and gives its vote to another host. It keeps no
// journal: each step reads from etcd and the host list whether it is done, so a second run continues the first.
type ReplaceHost struct {
	action.Actor
	Host string

	dead     bool   // the host on the list is the one that is gone
	memberID string // its member, as the owner confirmed it
	// permitted is true if the mode is not active. Then the requests carry their own permission.
	permitted bool
}

// Plan refuses a host that answers. It needs no confirmation once the host is off the list.
func (a *ReplaceHost) Plan(ctx context.Context, f *fleet.Client, read action.StateFunc) (p action.Preview, err error) {
	s, l, err := machine.LoadListAsRoot(f.Settings.Path, "host replace "+a.Host)
	if err != nil {
		return p, err
	}
	if l.Founding() {
		return p, fmt.Errorf("nothing was changed: the fleet still waits for its first voters\n  → To take a host out: sudo suffrage host remove %s", a.Host)
	}
	state, err := read(ctx)
	if err != nil {
		return p, err
	}
	in := state.Inputs
	if in.View.Error != "" {
		return p, fmt.Errorf("nothing was changed: %s\n  → sudo suffrage status says what to do first", in.View.Error)
	}
	mode, err := readMode(ctx, f)
	if err != nil {
		return p, err
	}
	a.permitted = in.Policy.Mode != membership.Active
	h, listed := in.View.HostNamed(a.Host)
	m, hasMember := memberOf(in.View, a.Host)
	lacksVoter := wantedVoters(in, a.Host) > len(in.View.Voters())
	// An earlier run has begun if the host is exposed or revoked, or if it is off the list and work is left.
	exposed := slices.Contains(l.Exposed(), a.Host)
	revoked := l.IsRevoked(a.Host) && (!listed || lacksVoter)
	workLeft := !listed && (lacksVoter || a.formerMode(mode) != "")
	begun := exposed || revoked || workLeft
	a.dead = listed && !h.Reachable && !m.Responding && a.Host != s.Host
	switch {
	case a.dead:
	case begun:
		return p, nil
	case a.formerMode(mode) != "":
		return p, fmt.Errorf("%s answers again, so it is not replaced\n  → To end the interrupted replacement: sudo suffrage mode %s", a.Host, a.formerMode(mode))
	case !listed:
		return p, f.CheckHosts([]string{a.Host})
	case hasMember && !m.Responding:
		return p, fmt.Errorf("nothing was changed: the agent of %s answers, so only its etcd is gone\n  → To remove that member: sudo suffrage remove-dead %[1]s", a.Host)
	case hasMember:
		return p, fmt.Errorf("nothing was changed: %s answers\n  → To move its vote: sudo suffrage swap %[1]s OTHER", a.Host)
	default:
		return p, fmt.Errorf("nothing was changed: %s answers\n  → To take it out: sudo suffrage host remove %[1]s", a.Host)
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
	if s.Distro().JoinsItself && hasMember {
		p.Report += fmt.Sprintf("Never start the old %s again: its K3s has the cluster's token, and would join.\n", a.Host)
	}
	p.Phrase = "replace " + a.Host
	p.Digest = action.Digest(p.Report)
	return p, nil
}

// checkRemoval refuses if the controller would not remove the dead member now. It asks the same guards.
func (a *ReplaceHost) checkRemoval(in membership.Inputs) error {
	if a.isRemovalUnderWay(in) {
		return nil
	}
	if in.Open != nil {
		return fmt.Errorf("nothing was changed: operation %s is open\n  → If it waits for %s: sudo suffrage operations stop %[1]s", in.Open.ID, a.Host)
	}
	in.Request = new(a.removalRequest())
	in.Request.Member = a.memberID
	if d := membership.Decide(in); d.Kind != membership.Planned {
		return action.Refuse(d.Refusals, d.At, "nothing was changed: the member of %s cannot be removed now", a.Host)
	}
	return nil
}

func (a *ReplaceHost) removalRequest() membership.Request {
	return membership.Request{Dead: a.Host, By: a.By, At: time.Now().UTC(), Reason: a.Reason, Permitted: a.permitted}
}

// isRemovalUnderWay reports whether an earlier run has requested the removal.
func (a *ReplaceHost) isRemovalUnderWay(in membership.Inputs) bool {
	requested := in.Request != nil && in.Request.Dead == a.Host
	running := in.Open != nil && in.Open.Change() == membership.RemoveDead && in.Open.Out == a.Host
	return requested || running
}

// Apply replaces the host. If no standby can take the vote, it returns early with a join line in Next.
func (a *ReplaceHost) Apply(ctx context.Context, f *fleet.Client) (r view.HostReplaced, err error) {
	r.Host, r.K3s = a.Host, f.Settings.Distro().Embedded
	err = a.runSteps(ctx, f, &r)
	if err == nil {
		return r, nil
	}
	return r, fmt.Errorf("%w\n  → To continue: sudo suffrage host replace %s", err, a.Host)
}

// runSteps removes the dead host, gives its vote away, and then ends its credentials. That comes last, because a new
// CA may need a restart of each voter.
func (a *ReplaceHost) runSteps(ctx context.Context, f *fleet.Client, r *view.HostReplaced) error {
	if a.dead {
		if err := a.removeDeadHost(ctx, f); err != nil {
			return err
		}
	}
	f, err := fleet.Open(f.Settings.Path, f.Progress) // with the new list
	if err != nil {
		return err
	}
	defer f.Close()
	if _, listed := f.Roster().ByName(a.Host); !listed {
		authority.EndMaintenanceOfRemoved(ctx, f, a.Host)
	}
	if err := a.giveVote(ctx, f, r); err != nil {
		return err
	}
	if err := a.restoreFormerMode(ctx, f); err != nil || r.Next != "" {
		return err
	}
	if l, err := f.Settings.HostList().LoadList(); err != nil || len(l.Retiring) == 0 {
		r.ShutOut, r.Revoked = err == nil, err == nil && l.IsRevoked(a.Host)
		return err
	}
	if err := waitForNodes(ctx, f); err != nil {
		return err
	}
	authority.ShutOutRemoved(ctx, f, &r.HostRemoved, true)
	if r.ShutOut {
		return nil
	}
	return ctx.Err()
}

// removeDeadHost takes the CA over if the dead host had it, removes its member, and takes it off the host list.
func (a *ReplaceHost) removeDeadHost(ctx context.Context, f *fleet.Client) error {
	path := f.Settings.Path
	l, err := f.Settings.HostList().LoadList()
	if err != nil {
		return err
	}
	if signer := l.Signer().Name; signer == a.Host || signer == f.Settings.Host { // an earlier takeover may be incomplete
		if _, err := authority.Take(ctx, path, f.Progress); err != nil {
			return err
		}
		if signer == a.Host {
			f.Progress.Printf("The CA runs on %s.", f.Settings.Host)
		}
	} else if err := authority.Call(ctx, path, f.Progress, "pending", admission.OwnerRequest{}, &admission.Open{}); err != nil {
		return err
	}
	if err := a.removeMember(ctx, f); err != nil {
		return err
	}
	if _, err := authority.TakeOffList(ctx, path, f.Progress, a.Host); err != nil {
		return err
	}
	f.Progress.Printf("%s is off the host list.", a.Host)
	return nil
}

// removeMember has the controller remove the confirmed member, and waits for that. First it waits for a removal that
// an earlier run has requested.
func (a *ReplaceHost) removeMember(ctx context.Context, f *fleet.Client) error {
	if a.memberID == "" {
		return nil
	}
	var in membership.Inputs
	err := machine.WaitReady(ctx, f.Progress, 10*time.Minute, func(ctx context.Context) string {
		state, err := f.State(ctx)
		if in = state.Inputs; err != nil || in.View.Error != "" {
			return "etcd cannot be read now"
		}
		if a.isRemovalUnderWay(in) {
			return "the controller removes the member of " + a.Host
		}
		return ""
	})
	if _, hasMember := memberOf(in.View, a.Host); err != nil || !hasMember {
		return err
	}
	removal := &action.Operation{Request: a.removalRequest()}
	if _, err := removal.Plan(ctx, f, f.State); err != nil {
		return err
	}
	if removal.Request.Member != a.memberID {
		return fmt.Errorf("%s has member %s now, which you have not confirmed", a.Host, removal.Request.Member)
	}
	if _, err := removal.Apply(ctx, f); err != nil {
		return err
	}
	op, err := removal.Wait(ctx, f)
	if err == nil && op.Outcome != membership.Completed {
		err = fmt.Errorf("operation %s ended %s: suffrage operations show %[1]s", op.ID, op.Outcome)
	}
	return err
}

// giveVote has the controller grow the fleet to its former number of voters. If no standby is eligible, it puts a
// join line into r instead.
func (a *ReplaceHost) giveVote(ctx context.Context, f *fleet.Client, r *view.HostReplaced) error {
	state, err := f.Inspect(ctx)
	if err != nil {
		return err
	}
	in := state.Inputs
	if in.View.Error != "" {
		return errors.New(in.View.Error)
	}
	want, growing := wantedVoters(in, a.Host), in.Open != nil || in.Request != nil
	r.Voters = len(in.View.Voters())
	if want == 0 || (r.Voters >= want && !growing) {
		return nil
	}
	ready := growing
	for _, h := range in.View.Hosts {
		switch {
		case in.View.Role(h.Name) != "standby" || !h.Reachable:
		case h.Mark.IsEligible():
			ready = true
		case h.Mark.Eligible == nil && h.Name == a.Host: // it was reinstalled
			if _, err := (action.SetMark{Actor: a.Actor, Host: h.Name, Kind: action.MarkKinds[0]}).Apply(ctx, f); err != nil {
				return err
			}
			f.Progress.Printf("%s has joined again, and is eligible now.", h.Name)
			ready = true
		case h.Mark.Eligible == nil:
			r.Unmarked = append(r.Unmarked, h.Name)
		}
	}
	if !ready {
		var i admission.Invited
		err := authority.Call(ctx, f.Settings.Path, f.Progress, "invite", admission.OwnerRequest{}, &i)
		r.Next = view.JoinCommand(i)
		return err
	}
	grow := &action.SetTarget{Request: membership.Request{Target: want, By: a.By, At: time.Now().UTC(), Reason: a.Reason, Permitted: a.permitted}}
	if _, err := grow.Plan(ctx, f, f.State); err != nil {
		return err
	}
	r.Voters, r.Unmarked = want, nil
	_, err = grow.Apply(ctx, f)
	return err
}

// waitForNodes waits until K3s has marked the Node of each voter as a server's. Only then the new voter gets a
// copy of the CA.
func waitForNodes(ctx context.Context, f *fleet.Client) error {
	if !f.Settings.Distro().Embedded || f.Nodes == nil {
		return nil
	}
	_ = machine.WaitReady(ctx, f.Progress, 3*time.Minute, func(ctx context.Context) string { // the CA adds a missing copy later
		for _, m := range f.ViewEtcd(ctx).Voters() {
			if member, err := f.Nodes.Member(ctx, m.Host); m.Host != "" && (err != nil || member == "") {
				return "K3s on " + m.Host + " has not marked its Node as a server's yet"
			}
		}
		return ""
	})
	return ctx.Err()
}

// wantedVoters is the number of voters before the host's member was removed as dead. It is 0 if that was not
// done, if the fleet has had that number again since, or if the owner has asked for another one.
func wantedVoters(in membership.Inputs, host string) int {
	most := 0
	for _, op := range in.Operations { // the newest first
		if op.Change() == membership.RemoveDead && op.Out == host && op.Outcome == membership.Completed {
			want := (len(op.MembersAfter) + 1) | 1 // with the dead member, rounded up to an odd number
			otherTarget := in.Request != nil && in.Request.Target != 0 && in.Request.Target != want
			if most < want && !otherTarget {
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
func (a *ReplaceHost) modeReasonPrefix() string {
	return "for host replace " + a.Host + "; afterwards "
}

// formerMode is the mode to return to after an older version's interrupted run. Otherwise it is "".
func (a *ReplaceHost) formerMode(now view.Mode) string {
	if mode, ok := strings.CutPrefix(now.Reason, a.modeReasonPrefix()); ok && slices.Contains(membership.Modes, mode) {
		return mode
	}
	return ""
}

// restoreFormerMode ends the active mode that an older version's interrupted run has left on.
func (a *ReplaceHost) restoreFormerMode(ctx context.Context, f *fleet.Client) error {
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
