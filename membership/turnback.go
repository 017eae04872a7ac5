package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
)

// reasonToTurn says why the operation should be undone, if it should. That is possible as long
// as the outgoing member is listed.
func (m *motion) reasonToTurn() string {
	in := m.inputs
	untouched := m.incoming == nil && m.op.InMember == "" && !m.started() && !m.op.steppedDown()
	timeout := in.Policy.StallTime
	if !m.gives() {
		timeout += in.Policy.Soak // the first change comes after it
	}
	// What the owner changed counts at any time.
	switch p := in.Policy.Paused; {
	case m.inputs.View.host(m.op.Out) != nil && m.inputs.View.host(m.op.Out).Mark.IsPinned():
		return fmt.Sprintf("%s was pinned", m.op.Out)
	case m.inputs.View.host(m.op.In) != nil && !m.inputs.View.host(m.op.In).Mark.IsEligible():
		return fmt.Sprintf("%s is no longer eligible", m.op.In)
	case m.op.Change() == RemoveDead && m.outgoing != nil && m.outgoing.Responding:
		return fmt.Sprintf("%s answers again", m.op.Out)
	case in.Request != nil && in.Request.Keep != "" && in.Request.Keep == m.op.Out:
		return fmt.Sprintf("%s is to stay: %s", m.op.Out, in.Request)
	case m.unasked():
		return fmt.Sprintf("the target is %d now", in.Policy.Target)
	case m.incoming == nil && m.op.InMember != "":
		return fmt.Sprintf("somebody removed %s after it was added", m.op.In)
	case p != nil && p.Value && untouched && m.op.Asked.IsZero():
		return fmt.Sprintf("paused by %s before anything was changed", p.By)
	}
	switch {
	case !m.op.Asked.IsZero():
		return "" // a requested removal may happen at any moment
	case untouched && m.sinceStart() > timeout.Std():
		return fmt.Sprintf("nothing could be changed within %s: %s", timeout, m.op.noted())
	case m.incoming == nil && !m.started():
	case m.incoming == nil || m.incoming.Learner:
		if why := m.learnerFailed(); why != "" {
			return why
		}
	case m.outgoing != nil && !m.outgoing.Responding:
		return "" // the quorum may need the new voter
	case !m.incoming.Responding && m.since(m.incoming.Since) > in.Policy.StallTime.Std():
		return fmt.Sprintf("%s votes but has not answered for %s", m.op.In, in.Policy.StallTime)
	case m.heldFor(VoterLagging, m.op.In) > in.Policy.StallTime.Std():
		return fmt.Sprintf("%s votes but did not catch up within %s", m.op.In, in.Policy.StallTime)
	case m.heldFor(HostNotReady, m.op.In) > m.serveTime() && len(m.newcomerServes()) > 0:
		return fmt.Sprintf("%s votes, but %s", m.op.In, m.newcomerServes()[0].Detail)
	}
	switch {
	case m.outgoing != nil && m.outgoing.Responding && m.heldFor(OrderFailing, m.op.Out) > in.Policy.StallTime.Std():
		return fmt.Sprintf("the agent of %s has failed to carry out orders for %s: %s", m.op.Out, in.Policy.StallTime, m.op.noted())
	case m.gives() && m.whole(m.op.In, fitness.Unfit):
		return fmt.Sprintf("%s has been unfit for %s", m.op.In, m.inputs.Policy.holdTime())
	case m.op.By == ByController && m.op.Change().Takes() && !m.op.goal().Gain && m.whole(m.op.Out, fitness.Fit):
		return fmt.Sprintf("%s has been fit for %s", m.op.Out, m.inputs.Policy.holdTime())
	}
	return ""
}

// unasked reports whether the owner has changed the target, so that this step no longer leads to
// it.
func (m *motion) unasked() bool {
	before, target := len(m.op.MembersBefore), m.inputs.Policy.Target
	return m.op.Change() == Grow && before >= target || m.op.Change() == Shrink && before <= target
}

// heldFor is how long a refusal had lasted at the previous decision.
func (m *motion) heldFor(c Code, subject string) time.Duration {
	if p := m.inputs.Previous; p != nil {
		for _, r := range p.Refusals {
			if r.Code == c && r.Subject == subject {
				return m.since(r.Since)
			}
		}
	}
	return 0
}

// peerPort is the most frequent reason why a learner does not join although its agent answers. Only
// its etcd can find out.
const peerPort = "is port 2380 open to and from every voter? Its etcd's log says more"

// joinHint says why the incoming server may have failed. K3s checks its token and settings before it
// adds its member, so the peer port matters only after that.
func (m *motion) joinHint(s *fitness.ServerFacts) string {
	switch {
	case s != nil && s.JoinError != "":
		return "K3s logged: " + s.JoinError
	case m.byItself() && (m.incoming == nil || s != nil && !s.Running):
		return "read K3s's log " + onHost(m.op.In, "journalctl -u 'k3s*'")
	}
	return peerPort
}

// learnerFailed says why the operation gives up its learner, if it should. That is cheap, because
// a learner has no vote, and nothing should be under way while a voter does not answer. The
// learner's progress does not count: its applied index stands still until it has the whole
// datastore, so a slow copy looks like none.
func (m *motion) learnerFailed() string {
	joined, stall := m.since(m.op.began("join")), m.inputs.Policy.StallTime
	s := m.serverOf(m.op.In)
	switch {
	case s != nil && !s.Running && joined > min(startTime, stall.Std()) && !m.startUnderWay():
		return m.startFailure(min(startTime, stall.Std()))
	case joined > stall.Std() && m.incoming == nil:
		return fmt.Sprintf("%s did not join within %s: %s", m.op.In, stall, m.joinHint(s))
	case joined > stall.Std():
		return fmt.Sprintf("%s did not catch up within %s (controller.stall_time): %s", m.op.In, stall, m.joinHint(s))
	case s == nil && joined > startTime && m.silentFor(m.op.In) > startTime:
		return fmt.Sprintf("the agent of %s has not answered for %s", m.op.In, startTime)
	}
	away := func(x Member) bool { return x.ID != m.op.OutMember && !x.Responding && m.since(x.Since) > startTime }
	if x := find(m.inputs.View.Voters(), away); x != nil {
		return x.Label() + " does not answer"
	}
	return ""
}

// whole reports whether a host's verdict has held for a whole window.
func (m *motion) whole(host string, s fitness.Status) bool {
	v := m.fleet.judge(host, *m.op)
	return v.Status == s && v.Whole
}

func (m *motion) turn(why string) (*Act, []Refusal) {
	m.op.TurnedBack = why
	return m.back()
}

// back undoes what was done, newest first: the requested removal, the fence, the step down, the
// vote, the learner, the host. Somebody may have read the removal request before it was withdrawn.
// While that request may still take effect, the new voter keeps its vote, and the outgoing voter
// stays fenced. Otherwise both might be removed.
func (m *motion) back() (*Act, []Refusal) {
	m.op.at(turnBack, m.inputs.Now)
	m.op.Asked, m.op.SoakedSince = time.Time{}, time.Time{}
	if m.startMayCome() {
		return m.wait(turnBack, earlierOrder), nil
	}
	if act, held := m.undoRemoval(); act != nil || len(held) > 0 {
		return act, held
	}
	act, held := m.stepUp()
	// The new voter may be what forbids the restart of the old one. Then it is removed first.
	mustWait := len(held) > 0 && (m.incoming == nil || held[0].Code == GradeNotProven)
	if act != nil || mustWait {
		return act, held
	}
	if m.incoming != nil {
		return m.giveUp()
	}
	if m.gives() {
		// The operation does not wait for a silent host: it is in quarantine, and an old datastore
		// disqualifies it as a candidate. Exception: a server that joins by itself. An earlier
		// controller's order to start it may still be on its way, until the agent has seen this
		// Term and refuses it.
		s, started := m.serverOf(m.op.In), m.started()
		if started && s == nil {
			return nil, m.unproven(FenceNotProven, m.op.In, "its server may still join by itself")
		}
		if act := m.settled(m.op.In, turnBack); act != nil {
			return act, nil
		}
		if started && s.Term < m.op.Term && !m.startsExpired(s) {
			return m.do(Retire, turnBack, m.op.In, "", "this cancels older orders to start it"), nil
		}
	}
	if m.settling() {
		return m.wait(turnBack, earlierOrder), nil
	}
	return m.finish(Undone, m.op.TurnedBack)
}

// undoRemoval withdraws the requested removal of the outgoing voter, and then lifts its fence. It returns
// nothing once both are done, or if there is no outgoing voter.
func (m *motion) undoRemoval() (*Act, []Refusal) {
	if !m.op.Change().Takes() {
		return nil, nil
	}
	if m.requested(m.op.Out) != nil {
		return m.do(WithdrawRemoval, turnBack, m.op.Out, m.op.OutMember, "it keeps its vote"), nil
	}
	if !m.op.began("remove").IsZero() && m.settling() && !m.failed(Unfence, m.op.Out) {
		return m.wait(turnBack, earlierOrder), nil
	}
	fenceStep := "remove"
	if m.op.Change() == RemoveDead {
		fenceStep = fenceOrdered
	}
	switch s := m.inputs.View.host(m.op.Out).server(); {
	case s == nil && !m.op.began(fenceStep).IsZero():
		return nil, m.unproven(FenceNotProven, m.op.Out, "nobody knows whether it is fenced")
	case s != nil && s.Barred():
		return m.do(Unfence, turnBack, m.op.Out, m.op.OutMember, "it keeps its vote"), nil
	case s != nil && !m.op.began("remove").IsZero() && !slices.Contains(m.op.Unable, m.op.Out) && s.Term < m.op.Term:
		// An earlier controller's order to fence it may still be on its way. Once the agent
		// has seen this Term, it refuses that order.
		return m.do(Unfence, turnBack, m.op.Out, m.op.OutMember, "it keeps its vote, and this cancels older orders to fence it"), nil
	}
	return nil, nil
}

// giveUp removes the new member. Its host is fenced first if its agent answers, or its etcd would
// join again. A new voter is removed only while all earlier voters are healthy, and never while it
// leads.
func (m *motion) giveUp() (*Act, []Refusal) {
	if !m.incoming.Learner {
		if held := m.checkVotersExcept(m.op.InMember); len(held) > 0 {
			// If it went down behind its fence, a second voter would be lost. If its removal still
			// happens, its etcd finds out and sets the fence again.
			if m.canUnfence(m.op.In) {
				return m.do(Unfence, turnBack, m.op.In, m.op.InMember, "it still votes, so it must be able to start: "+held[0].String()), nil
			}
			return nil, held
		}
		if m.leader == m.op.In {
			return m.hand(turnBack, m.op.In)
		}
	}
	// Beside one other voter, its vote is needed for its own removal. If it went down behind a
	// fence, the quorum would be lost for good. So it is fenced later, when it is retired.
	n := len(m.inputs.View.Voters())
	needed := !m.incoming.Learner && n-1 < Quorum(n) && !m.byItself()
	s := m.serverOf(m.op.In)
	if s == nil && m.byItself() {
		return nil, m.unproven(FenceNotProven, m.op.In, "its server could join again after its removal")
	}
	if s != nil && !s.Fenced && !needed {
		return m.do(Fence, turnBack, m.op.In, m.op.InMember, "its etcd must not join again"), nil
	}
	if m.settling() { // an earlier order to start it would lift the fence
		return m.wait(turnBack, earlierOrder), nil
	}
	return m.do(RemoveMember, turnBack, m.op.In, m.op.InMember, "the operation is undone"), nil
}
