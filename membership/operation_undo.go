package membership

import (
	"slices"
	"strconv"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/membership/reason"
)

// reasonToUndo says why the operation should be undone, or returns nil. That is possible as long as the outgoing
// member is listed.
func (m *stateMachine) reasonToUndo() *reason.Undo {
	in, stall := m.inputs, m.inputs.Policy.StallTime.Std()
	untouched := m.incoming == nil && m.op.InMember == "" && !m.wasSelfJoinOrdered() && !m.op.wasStepDownOrdered()
	timeout := in.Policy.StallTime
	if !m.givesVote() {
		timeout += in.Policy.Soak // the first change comes after it
	}
	// What the owner changed counts at any time.
	switch halt := in.reasonNotToBegin(); {
	case m.inputs.View.host(m.op.Out) != nil && m.inputs.View.host(m.op.Out).Mark.IsPinned():
		return &reason.Undo{Kind: reason.Pinned, Host: m.op.Out}
	case m.inputs.View.host(m.op.In) != nil && !m.inputs.View.host(m.op.In).Mark.IsEligible():
		return &reason.Undo{Kind: reason.Ineligible, Host: m.op.In}
	case m.op.Change() == RemoveDead && m.outgoing != nil && m.outgoing.Responding:
		return &reason.Undo{Kind: reason.DeadVoterAnswers, Host: m.op.Out}
	case m.reasonToKeepSilentVoter() != nil:
		return m.reasonToKeepSilentVoter()
	case in.Request != nil && in.Request.Keep != "" && in.Request.Keep == m.op.Out:
		return &reason.Undo{Kind: reason.Kept, Host: m.op.Out, Detail: in.Request.String()}
	case m.isTargetWithdrawn():
		return &reason.Undo{Kind: reason.TargetChanged, Value: strconv.Itoa(in.Policy.Target)}
	case m.incoming == nil && m.op.InMember != "":
		return &reason.Undo{Kind: reason.MemberRemoved, Host: m.op.In}
	case halt != nil && untouched && m.op.Asked.IsZero():
		return halt
	}
	switch {
	case !m.op.Asked.IsZero():
		return nil // a requested removal may happen at any moment
	case untouched && m.sinceStart() > timeout.Std():
		return &reason.Undo{Kind: reason.NothingChanged, After: timeout.Std(), Detail: m.op.lastDelay()}
	case m.incoming == nil && !m.wasSelfJoinOrdered():
	case m.incoming == nil || m.incoming.Learner:
		if why := m.reasonToDropLearner(); why != nil {
			return why
		}
	case m.outgoing != nil && !m.outgoing.Responding:
		return nil // the quorum may need the new voter
	case !m.incoming.Responding && m.since(m.incoming.Since) > stall:
		return &reason.Undo{Kind: reason.NewVoterSilent, Host: m.op.In, After: stall}
	case m.refusedFor(VoterLagging, m.op.In) > stall:
		return &reason.Undo{Kind: reason.NewVoterLags, Host: m.op.In, After: stall}
	case m.refusedFor(NewVoterUnfit, m.op.In) > in.Policy.holdDuration() && m.fleet.findLostGain(*m.op) != nil:
		return m.fleet.findLostGain(*m.op)
	case m.refusedFor(HostNotReady, m.op.In) > m.serveTimeout() && len(m.checkNewcomerServes()) > 0:
		return m.newcomerFailure()
	}
	switch {
	case m.outgoing != nil && m.outgoing.Responding && m.refusedFor(OrderFailing, m.op.Out) > stall:
		return &reason.Undo{Kind: reason.OrdersFail, Host: m.op.Out, After: stall, Detail: m.op.lastDelay()}
	case m.givesVote() && m.hasLastingStatus(m.op.In, fitness.Unfit):
		return &reason.Undo{Kind: reason.NewVoterUnfit, Host: m.op.In, After: in.Policy.holdDuration()}
	case m.op.removesSilentVoter(): // its host may be fit while its etcd is silent
	case m.op.By == ByController && m.op.Change().Takes() && !m.op.goal().Gain && m.hasLastingStatus(m.op.Out, fitness.Fit):
		return &reason.Undo{Kind: reason.OldVoterFit, Host: m.op.Out, After: in.Policy.holdDuration()}
	}
	return nil
}

// isTargetWithdrawn reports whether the owner has changed the target, so that growing or shrinking does not
// lead to it.
func (m *stateMachine) isTargetWithdrawn() bool {
	before, target := len(m.op.MembersBefore), m.inputs.Policy.Target
	return m.op.Change() == Grow && before >= target || m.op.Change() == Shrink && before <= target
}

// peerPortHint is the most frequent reason why a learner does not join although its agent answers. Only
// its etcd can find out.
const peerPortHint = "is port 2380 open to and from every voter? Its etcd's log says more"

// joinHint says why the incoming server may have failed. K3s checks its token and settings before it
// adds its member, so the peer port matters only after that.
func (m *stateMachine) joinHint(s *fitness.ServerFacts) string {
	switch {
	case s != nil && s.JoinError != "":
		return "K3s logged: " + s.JoinError
	case m.joinsItself() && (m.incoming == nil || s != nil && !s.Running):
		return "read K3s's log " + k3sLog.On(m.op.In).Plain()
	}
	return peerPortHint
}

// reasonToDropLearner says why the operation should give up its learner, or returns nil. That is cheap, because
// a learner has no vote, and nothing should be under way while a voter does not answer. The learner's progress
// does not count: its applied index stands still until it has the whole datastore, so a slow copy looks like
// none.
func (m *stateMachine) reasonToDropLearner() *reason.Undo {
	joined, stall := m.since(m.op.stepBegan(joinStep)), m.inputs.Policy.StallTime.Std()
	s := m.serverOf(m.op.In)
	switch {
	case s != nil && !s.Running && joined > min(startTime, stall) && !m.isStartUnderWay():
		return m.whyStartFailed(min(startTime, stall))
	case joined > stall && m.incoming == nil:
		return &reason.Undo{Kind: reason.JoinTimedOut, Host: m.op.In, After: stall, Detail: m.joinHint(s)}
	case joined > stall:
		return &reason.Undo{Kind: reason.LearnerLags, Host: m.op.In, After: stall, Detail: m.joinHint(s)}
	case s == nil && joined > startTime && m.silentFor(m.op.In) > startTime:
		return &reason.Undo{Kind: reason.AgentSilent, Host: m.op.In, After: startTime}
	}
	away := func(x Member) bool { return x.ID != m.op.OutMember && !x.Responding && m.since(x.Since) > startTime }
	if x := lists.Find(m.inputs.View.Voters(), away); x != nil {
		return &reason.Undo{Kind: reason.VoterSilent, Host: x.Label()}
	}
	return nil
}

// whyStartFailed says why the new member's server does not run. If the order to start it has failed, that
// error is the cause, and the server's log has nothing.
func (m *stateMachine) whyStartFailed(timeout time.Duration) *reason.Undo {
	in, s := m.op.In, m.serverOf(m.op.In)
	why, failed := parseFailedAct(m.op.stepRecord(joinStep).Note, StartMember, in)
	if !failed || !m.lastActFailed(StartMember, in) && !s.AtRest() { // a later order may have succeeded
		return &reason.Undo{Kind: reason.StartTimedOut, Host: in, After: timeout, Detail: m.joinHint(s)}
	}
	if server := parseSettingsError(why); m.inputs.View.host(server) != nil {
		return &reason.Undo{Kind: reason.SettingsNotSent, Host: server, Other: in, Detail: why + "; " + agentLog.On(server).Plain()}
	}
	if s.JoinError != "" && !s.AtRest() {
		why += "; K3s logged: " + s.JoinError
	}
	return &reason.Undo{Kind: reason.StartFailed, Host: in, Detail: why + "; " + agentLog.On(in).Plain()}
}

// hasLastingStatus reports whether a host has had this status for a whole window.
func (m *stateMachine) hasLastingStatus(host string, s fitness.Status) bool {
	v := m.fleet.verdictDuring(host, *m.op)
	return v.Status == s && v.Whole
}

// markUndone stores why the operation is undone. It does nothing without a reason.
func (o *Operation) markUndone(why *reason.Undo) {
	if why != nil {
		o.TurnedBack = why.String()
		o.updateFacts(func(f *facts) { f.undoKind = why.Kind })
	}
}

// unmarkUndone lets an operation that was being undone go on to its end.
func (o *Operation) unmarkUndone() {
	o.TurnedBack = ""
	o.updateFacts(func(f *facts) { f.undoKind = "" })
}

// beginUndo records why the operation is undone, and returns the first act of the undo.
func (m *stateMachine) beginUndo(why reason.Undo) (*Act, []Refusal) {
	m.op.markUndone(&why)
	return m.continueUndo()
}

// continueUndo returns the next act of an undo. It reverts the newest change first: the requested removal, the
// fence, the step down, the vote, the learner, the host. Somebody may have read the removal request before it
// was withdrawn. While that request may still take effect, the new voter keeps its vote, and the outgoing voter
// stays fenced. Otherwise both might be removed.
func (m *stateMachine) continueUndo() (*Act, []Refusal) {
	m.op.enterStep(undoStep, m.inputs.Now)
	m.op.Asked, m.op.SoakedSince = time.Time{}, time.Time{}
	if m.mayStillStart() {
		return m.wait(undoStep, earlierOrder), nil
	}
	if act, refusals := m.undoRemoval(); act != nil || len(refusals) > 0 {
		return act, refusals
	}
	act, refusals := m.undoStepDown()
	// The new voter may be what forbids the restart of the old one. Then it is removed first.
	mustWait := len(refusals) > 0 && (m.incoming == nil || refusals[0].Code == GradeNotProven)
	if act != nil || mustWait {
		return act, refusals
	}
	if m.incoming != nil {
		return m.removeNewMember()
	}
	if m.givesVote() {
		// The operation does not wait for a silent host: it is in quarantine, and an old datastore
		// disqualifies it as a candidate. Exception: a server that joins by itself. An earlier
		// controller's order to start it may still be on its way, until the agent has seen this
		// Term and refuses it.
		s, started := m.serverOf(m.op.In), m.wasSelfJoinOrdered()
		if started && s == nil && m.givesUpOnNewcomer() {
			started = false
		}
		if started && s == nil {
			return nil, m.refuseUnproven(FenceNotProven, m.op.In, "its server may still join by itself")
		}
		if act := m.retireHost(m.op.In, undoStep); act != nil {
			return act, nil
		}
		if started && s.Term < m.op.Term && !m.haveStartsExpired(s) {
			return m.beginAct(Retire, undoStep, m.op.In, "", "this cancels older orders to start it"), nil
		}
	}
	if m.hasPendingCall() {
		return m.wait(undoStep, earlierOrder), nil
	}
	if m.op.wasStepDownOrdered() {
		return m.finish(Undone, m.op.TurnedBack+m.keptGradeClause(m.op.Out, fitness.Full))
	}
	return m.finish(Undone, m.op.TurnedBack)
}

// mayStillStart reports whether the incoming host may still start a server that joins by itself, although
// it shows no sign of that. Once it shows one, it gets an order to retire, which follows the start.
func (m *stateMachine) mayStillStart() bool {
	s := m.serverOf(m.op.In)
	newestOrder := m.op.Called.Before(m.op.stepEnded(joinStep))
	return m.wasSelfJoinOrdered() && newestOrder && s != nil && s.AtRest() && m.inputs.Now.Sub(m.op.Called) < joinCallTime
}

// haveStartsExpired reports whether every order to start the incoming host's server has expired. So an undo
// also ends if that host cannot read the Lease, and refuses the order that would cancel them.
func (m *stateMachine) haveStartsExpired(s *fitness.ServerFacts) bool {
	return s.ChecksOrders && m.since(m.op.stepEnded(joinStep)) > joinCallTime
}

// undoRemoval withdraws the requested removal of the outgoing voter, and then lifts its fence. It returns
// nothing once both are done, or if there is no outgoing voter.
func (m *stateMachine) undoRemoval() (*Act, []Refusal) {
	if !m.op.Change().Takes() {
		return nil, nil
	}
	if m.requestedRemoval(m.op.Out) != nil {
		return m.beginAct(WithdrawRemoval, undoStep, m.op.Out, m.op.OutMember, "it keeps its vote"), nil
	}
	if !m.op.stepBegan(removeStep).IsZero() && m.hasPendingCall() && !m.lastActFailed(Unfence, m.op.Out) {
		return m.wait(undoStep, earlierOrder), nil
	}
	fencedIn := removeStep
	if m.op.Change() == RemoveDead {
		fencedIn = fenceStep
	}
	switch s := m.inputs.View.host(m.op.Out).server(); {
	case s == nil && !m.op.stepBegan(fencedIn).IsZero():
		return nil, m.refuseUnproven(FenceNotProven, m.op.Out, "nobody knows whether it is fenced")
	case s != nil && s.Barred():
		return m.beginAct(Unfence, undoStep, m.op.Out, m.op.OutMember, "it keeps its vote"), nil
	case s != nil && !m.op.stepBegan(removeStep).IsZero() && !slices.Contains(m.op.Unable, m.op.Out) && s.Term < m.op.Term:
		// An earlier controller's order to fence it may still be on its way. Once the agent
		// has seen this Term, it refuses that order.
		return m.beginAct(Unfence, undoStep, m.op.Out, m.op.OutMember, "it keeps its vote, and this cancels older orders to fence it"), nil
	}
	return nil, nil
}

// removeNewMember removes the member that the operation added. Its host is fenced first if its agent answers,
// or its etcd would join again. A new voter is removed only while all earlier voters are healthy, and never
// while it leads. Its clients move away before the fence.
func (m *stateMachine) removeNewMember() (*Act, []Refusal) {
	if !m.incoming.Learner {
		if refusals := m.checkVotersExcept(m.op.InMember); len(refusals) > 0 {
			// If it went down behind its fence, a second voter would be lost. If its removal still
			// happens, its etcd finds out and sets the fence again.
			if m.canUnfence(m.op.In) {
				return m.beginAct(Unfence, undoStep, m.op.In, m.op.InMember,
					"it still votes, so it must be able to start: "+refusals[0].String()), nil
			}
			return nil, refusals
		}
		if m.leader == m.op.In {
			return m.moveLeaderFrom(undoStep, m.op.In)
		}
		if act := m.moveClientsOffNewcomer(); act != nil {
			return act, nil
		}
	}
	// Beside one other voter, its vote is needed for its own removal. If it went down behind a
	// fence, the quorum would be lost for good. So it is fenced later, when it is retired.
	n := len(m.inputs.View.Voters())
	needed := !m.incoming.Learner && n-1 < Quorum(n) && !m.joinsItself()
	s := m.serverOf(m.op.In)
	if s == nil && m.joinsItself() && !m.givesUpOnNewcomer() {
		return nil, m.refuseUnproven(FenceNotProven, m.op.In, "its server could join again after its removal")
	}
	if s != nil && !s.Fenced && !needed {
		return m.beginAct(Fence, undoStep, m.op.In, m.op.InMember, "its etcd must not join again"), nil
	}
	if m.hasPendingCall() { // an earlier order to start it would lift the fence
		return m.wait(undoStep, earlierOrder), nil
	}
	return m.beginAct(RemoveMember, undoStep, m.op.In, m.op.InMember, "the operation is undone"), nil
}

// The owner may ask to undo the open operation, in every mode and during a pause. That is one more reason for the
// usual undo, with all its guards. The request names the operation, so it never affects a later one.

// undoCommand makes that request.
var undoCommand = advice.Run("suffrage operations undo")

// acceptUndoRequest copies the owner's request into the journal. So an older controller, which cannot read the
// request, goes on with the undo. If the removal happens first, the permission covers the clean-up.
func (m *stateMachine) acceptUndoRequest() {
	if !m.inputs.isUndoRequested() {
		return
	}
	m.op.permit()
	if q := m.inputs.Policy.Undo; m.op.TurnedBack == "" {
		m.op.markUndone(&reason.Undo{Kind: reason.Requested, By: q.By, Detail: q.Reason})
	}
}

// WhyNotUndo says why the owner cannot have the open operation undone now, and what to do instead. It returns nil
// if that is possible. in.Open must not be nil.
func WhyNotUndo(in Inputs) advice.Text {
	if why := in.View.WhyUnusable(); why != "" {
		return advice.Textf("%s: %s", why, advice.Run("suffrage status"))
	}
	m := &stateMachine{inputs: &in, op: in.Open.clone()}
	m.findMembers()
	op, foreign := m.op, m.checkForeignChanges()
	newcomerVotes := m.incoming != nil && (!m.incoming.Learner || m.joinsItself()) // K3s promotes it during the undo
	lost := lists.Find(in.View.Voters(), func(x Member) bool { return x.ID != op.InMember && !x.Responding && !m.isDownBehindFence(x) })
	var why advice.Text
	switch {
	case slices.ContainsFunc(in.Operations, func(o Operation) bool { return o.ID == op.ID }):
		return advice.Textf("it has just ended: %s", advice.Run("suffrage operations show %s", op.ID))
	case len(foreign) > 0:
		return advice.Textf("%s; %s", foreign[0].Detail, foreign[0].NextStep())
	case m.isOutgoingRemoved():
		why = advice.Textf("the member of %s is removed, and only the last steps are left", op.Out)
	case op.TurnedBack == "" && newcomerVotes && lost != nil:
		// An undo cannot be taken back. It would keep the extra voter for as long as that voter is away.
		why = advice.Textf("%s does not answer, so the quorum may need the vote of %s; if %s comes back first, try again",
			lost.Label(), op.In, lost.Label())
	default:
		return nil
	}
	if !in.MayAct() {
		why = advice.Textf("%s; mode %s holds the operation; to let it finish: %s",
			why, in.Policy.Mode, advice.Run("suffrage mode %s", Active))
	}
	return advice.Textf("it has to finish, because %s", why)
}

// recordStateBeforeFence notes whether the outgoing voter has failed. One that is restarting for its step down has not.
func (m *stateMachine) recordStateBeforeFence(s *fitness.ServerFacts) {
	failed := ""
	if restarts := s.Running && m.op.wasStepDownOrdered(); m.givesVote() && !m.outgoing.Responding && !restarts {
		failed = m.op.Out
	}
	m.op.updateFacts(func(f *facts) { f.failedBeforeFence = failed })
}

// isDownBehindFence reports whether only this operation's fence keeps a voter from starting.
func (m *stateMachine) isDownBehindFence(x Member) bool {
	s := m.serverOf(x.Host)
	return x.ID == m.op.OutMember && s != nil && s.Barred() && !s.Running && s.Datastore &&
		m.op.facts().failedBeforeFence == ""
}
