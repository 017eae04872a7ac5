package recovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// replacePrefix and the dead host name a replacement in the journal.
const replacePrefix = "replace-"

func (a *replacer) entryName() string { return replacePrefix + a.Host }

// newProcedure returns the steps of a replacement. The old credentials end last, because a new
// CA may need a restart of each voter. The plan has left out what is done, so the journal decides nothing.
func (a *replacer) newProcedure(f *fleet.Client, r *view.HostReplaced) procedure.Procedure {
	p := procedure.Procedure{
		Name: a.entryName(), Resume: unfinished.WithConfig(advice.Sudo("suffrage host replace %s", a.Host), f.Settings.Path),
		Journal: unfinished.Journal(f.Settings), Progress: f.Progress,
	}
	add := func(name, title string, do func(context.Context) error) {
		p.Steps = append(p.Steps, procedure.Step{Name: name, Title: title, Do: do, Always: true})
	}
	withNewList := func(do func(context.Context, *fleet.Client, *view.HostReplaced) error) func(context.Context) error {
		return func(ctx context.Context) error {
			f, err := fleet.Open(f.Settings.Path, f.Progress)
			if err != nil {
				return err
			}
			defer f.Close()
			return do(ctx, f, r)
		}
	}
	if a.dead {
		add("ca", "reach the CA, or take it over", func(ctx context.Context) error { return a.reachCA(ctx, f) })
		if a.memberID != "" {
			add("member", "remove the member of "+a.Host, func(ctx context.Context) error { return a.removeMember(ctx, f) })
		}
		add("list", "take "+a.Host+" off the host list", func(ctx context.Context) error { return a.takeOffList(ctx, f) })
	}
	add("vote", "restore the number of voters", withNewList(a.restoreVoters))
	add("shut-out", "end the credentials of the old "+a.Host, withNewList(a.shutOut))
	return p
}

// restoreVoters gives the vote away. It ends the procedure if a new host has to join first.
func (a *replacer) restoreVoters(ctx context.Context, f *fleet.Client, r *view.HostReplaced) error {
	if _, listed := f.Roster().ByName(a.Host); !listed {
		authority.EndMaintenanceOfRemoved(ctx, f, a.Host)
	}
	if err := a.giveVote(ctx, f, r); err != nil {
		return err
	}
	if err := a.restoreFormerMode(ctx, f); err != nil {
		return err
	}
	if r.Next != "" {
		return procedure.ErrEnd
	}
	return nil
}

// shutOut ends the old host's credentials, unless the host list shows that they have ended.
func (a *replacer) shutOut(ctx context.Context, f *fleet.Client, r *view.HostReplaced) error {
	if l, err := f.Settings.HostList().LoadList(); err != nil || len(l.Retiring) == 0 {
		r.ShutOut, r.Revoked = err == nil, err == nil && l.IsRevoked(a.Host)
		return err
	}
	if err := waitForNodes(ctx, f); err != nil {
		return err
	}
	authority.ShutOutRemoved(ctx, f, &r.HostRemoved, authority.NoLimit) // the preview has named the restarts
	if r.ShutOut {
		return nil
	}
	return ctx.Err()
}

// reachCA takes the CA over if the dead host had it. Otherwise it checks that the CA answers.
func (a *replacer) reachCA(ctx context.Context, f *fleet.Client) error {
	path := f.Settings.Path
	l, err := f.Settings.HostList().LoadList()
	if err != nil {
		return err
	}
	signer := l.Signer().Name
	if signer != a.Host && signer != f.Settings.Host { // on this host an earlier takeover may be incomplete
		return authority.Call(ctx, path, f.Progress, "pending", admission.OwnerRequest{}, &admission.Open{})
	}
	if _, err := authority.Take(ctx, path, f.Progress); err != nil {
		return err
	}
	if signer == a.Host {
		f.Progress.Printf("The CA runs on %s.", f.Settings.Host)
	}
	return nil
}

func (a *replacer) takeOffList(ctx context.Context, f *fleet.Client) error {
	if _, err := authority.TakeOffList(ctx, f.Settings.Path, f.Progress, a.Host); err != nil {
		return err
	}
	f.Progress.Printf("%s is off the host list.", a.Host)
	return nil
}

// removeMember has the controller remove the confirmed member, and waits for that. First it waits for a removal that
// an earlier run has requested.
func (a *replacer) removeMember(ctx context.Context, f *fleet.Client) error {
	var in membership.Inputs
	err := procedure.Wait(ctx, f.Progress, 10*time.Minute, func(ctx context.Context) string {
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
	_, commit, err := removal.Prepare(ctx, f, f.Inspect)
	if err != nil {
		return err
	}
	if removal.Request.Member != a.memberID {
		return fmt.Errorf("%s has member %s now, which you have not confirmed", a.Host, removal.Request.Member)
	}
	if _, err := commit(); err != nil {
		return err
	}
	op, err := removal.Wait(ctx, f)
	if err == nil && op.Outcome != membership.Completed {
		err = advice.Errorf("operation %s ended %s: %s", op.ID, op.Outcome, advice.Run("suffrage operations show %s", op.ID))
	}
	return err
}

// giveVote has the controller grow the fleet to its former number of voters. If no standby is eligible, it puts a
// join line into r instead.
func (a *replacer) giveVote(ctx context.Context, f *fleet.Client, r *view.HostReplaced) error {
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
	_, commit, err := grow.Prepare(ctx, f, f.Inspect)
	if err != nil {
		return err
	}
	r.Voters, r.Unmarked = want, nil
	_, err = commit()
	return err
}

// waitForNodes waits until K3s has marked the Node of each voter as a server's. Only then the new voter gets a
// copy of the CA.
func waitForNodes(ctx context.Context, f *fleet.Client) error {
	if !f.Settings.Distro().Embedded || f.Nodes == nil {
		return nil
	}
	_ = procedure.Wait(ctx, f.Progress, 3*time.Minute, func(ctx context.Context) string { // the CA adds a missing copy later
		for _, m := range f.ViewEtcd(ctx).Voters() {
			if member, err := f.Nodes.Member(ctx, m.Host); m.Host != "" && (err != nil || member == "") {
				return "K3s on " + m.Host + " has not marked its Node as a server's yet"
			}
		}
		return ""
	})
	return ctx.Err()
}
