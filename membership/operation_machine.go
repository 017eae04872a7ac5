package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/membership/reason"
)

// advanceOperation returns the open operation as the journal has to store it, with its next act or the refusals
// that delay it. It decides from the current state, never from what was done before. So a new controller finds
// the same next act, wherever the last one died.
func (a *assessment) advanceOperation() (Operation, *Act, []Refusal) {
	m := &stateMachine{fleet: a, inputs: &a.in, voters: a.voters, leader: a.leader, op: a.in.Open.clone()}
	// It is recorded, but still in the journal: only finishing it is left.
	if ended := lists.Find(a.in.Operations, func(o Operation) bool { return o.ID == m.op.ID }); ended != nil {
		act, _ := m.finish(ended.Outcome, "it is already recorded")
		return *ended, act, nil
	}
	m.op.recordMode(a.in.knownMode()) // an older controller may have begun it
	m.restartWaitsInNewTerm()
	m.findMembers()
	m.recordFailure()
	m.recordStoredSwap()
	foreign := m.checkForeignChanges()
	act, refusals := (*Act)(nil), foreign
	stop, fenced := m.inputs.Policy.Stop, m.fencedVoter()
	stopped := stop != nil && stop.Operation == m.op.ID
	switch {
	case refusals == nil && !stopped:
		act, refusals = m.nextAct()
	case m.requestedRemoval(m.op.Out) != nil: // an ended operation leaves no requested removal
		act, refusals = m.beginAct(WithdrawRemoval, removeStep, m.op.Out, m.op.OutMember, m.whyInterrupted(refusals)), nil
	case m.requestedRemoval(m.op.In) != nil:
		act, refusals = m.beginAct(WithdrawRemoval, undoStep, m.op.In, m.op.InMember, m.whyInterrupted(refusals)), nil
	case stopped && fenced != nil && m.keepsFailingToUnfence(fenced.Host):
		act, refusals = m.finishStopped(formatStop(*stop) + "; " + fenced.Host + " is still fenced")
	case fenced != nil && m.canUnfence(fenced.Host):
		act, refusals = m.beginAct(Unfence, removeStep, fenced.Host, fenced.ID,
			"it votes, so it must be able to start: "+m.whyInterrupted(refusals)), nil
	case fenced != nil && stopped:
		act, refusals = m.wait(removeStep, "the requested removal of "+fenced.Host+" may still happen"), nil
	case stopped && m.op.isSwapStored() && !m.op.stepBegan(removeStep).IsZero() && m.hasPendingCall():
		// A sleeper has no fence, and it forgets the stored swap once the operation has ended.
		act, refusals = m.wait(removeStep, "the requested removal of "+m.op.Out+" may still happen"), nil
	case stopped:
		act, refusals = m.finishStopped(formatStop(*stop))
	}
	if beginsUndo := a.in.Open.TurnedBack == "" && m.op.TurnedBack != ""; beginsUndo {
		m.op.updateFacts(func(f *facts) { f.levels = append(f.levels, a.undoneLevels(*m.op)...) })
	}
	if act != nil && act.Step == undoStep && act.Changes() {
		m.noteUndoStage(string(act.Verb), act.Host)
	}
	if len(refusals) > 0 {
		m.op.noteDelay(refusals[0].String())
	}
	if r := m.checkFailedOrder(act); r != nil {
		refusals = append(foreign, *r)
	}
	return *m.op, act, refusals
}

// finishStopped ends the operation where it is. The note of its last step keeps who stopped it, and why.
func (m *stateMachine) finishStopped(why string) (*Act, []Refusal) {
	act, refusals := m.finish(Stopped, why)
	m.op.noteDelay(why)
	return act, refusals
}

// orderPurposes has the acts that a host's agent carries out, and what each is for.
var orderPurposes = map[Verb]string{
	StartMember: "start its etcd",
	Fence:       "keep its etcd from starting again",
	Unfence:     "allow its etcd to start again",
	Retire:      "stop its etcd and move its datastore aside",
	Regrade:     "restart its K3s server",
}

// checkFailedOrder returns a refusal if the act repeats an order that a host's agent has just failed to carry
// out. The order is still repeated, so the decision has both the act and this refusal.
func (m *stateMachine) checkFailedOrder(a *Act) *Refusal {
	if a == nil || !m.lastActFailed(a.Verb, a.Host) {
		return nil
	}
	purpose, isOrder := orderPurposes[a.Verb]
	if !isOrder {
		return nil
	}
	r := hold(OrderFailing, a.Host, fmt.Sprintf("Suffrage's agent on %s failed to %s: %s", a.Host, purpose, m.inputs.Failed.Error),
		advice.Textf("%s; the order is repeated until it succeeds", agentLog.On(a.Host)))
	if m.refusedFor(OrderFailing, a.Host) > m.inputs.Policy.Window() {
		r.Kind = Owner
	}
	if a.Verb == Fence && m.op.Change() == RemoveDead && m.joinsItself() && !m.op.removesSilentVoter() { // see canSkipOrder
		r.SetNext(advice.Textf("switch %s off; while it runs, its K3s could join again; to see why the order fails, %s",
			a.Host, agentLog.On(a.Host)))
	}
	return &r
}

// earlierOrder is why an operation waits before its next change.
const earlierOrder = "an earlier order may still take effect"

// fencedVoter returns a voter of this operation that is fenced, or nil. Such a voter could not start
// again once it is down.
func (m *stateMachine) fencedVoter() *Member {
	for _, x := range []*Member{m.outgoing, m.incoming} {
		if x != nil && !x.Learner && m.hasFence(x.Host) {
			return x
		}
	}
	return nil
}

// hasFence reports whether a host has a fence, proven or not. It includes hosts in Unable, because a voter's
// fence must be lifted even if its agent has failed another order.
func (m *stateMachine) hasFence(host string) bool {
	s := m.inputs.View.host(host).server()
	return s != nil && s.Barred()
}

// canUnfence reports whether the host is fenced and the fence can be lifted safely now. It cannot
// while an earlier call, perhaps a removal, may still take effect.
func (m *stateMachine) canUnfence(host string) bool {
	return m.hasFence(host) && (!m.hasPendingCall() || m.lastActFailed(Unfence, host))
}

// keepsFailingToUnfence reports whether the order to lift a host's fence has failed for longer than the stall time.
func (m *stateMachine) keepsFailingToUnfence(host string) bool {
	return m.lastActFailed(Unfence, host) && m.refusedFor(OrderFailing, host) > m.inputs.Policy.StallTime.Std()
}

// whyInterrupted says why the operation cannot go on: somebody else changed the members, or the owner stopped
// it.
func (m *stateMachine) whyInterrupted(refusals []Refusal) string {
	if len(refusals) > 0 {
		return refusals[0].String()
	}
	return formatStop(*m.inputs.Policy.Stop)
}

// stateMachine finds the next act of the open operation. It lasts for one decision, and changes only its own
// copy of the operation.
type stateMachine struct {
	fleet  fleetChecks
	inputs *Inputs
	voters []string // the hosts that vote
	leader string   // the one that leads
	op     *Operation
	// incoming and outgoing are the two members as they are listed now, or nil.
	incoming, outgoing *Member
}

// fleetChecks is what an operation has to know about the fleet. Everything else is in the inputs.
type fleetChecks interface {
	// checkGuards returns the guards' refusals of a change in a phase.
	checkGuards(c change, at phase) []Refusal
	// findQuorumThreats returns the unsteady voters whose crashes would cost the quorum while a voter is stopped.
	findQuorumThreats(stopped string) []unsteadyVoter
	// checkNeeds returns the first condition for a vote that a host does not meet in a phase, or nil.
	checkNeeds(host string, place vacancy, at phase) *Refusal
	// verdictDuring returns the verdict on a host beside the voters that stay.
	verdictDuring(host string, op Operation) fitness.Verdict
	// chooseSuccessor returns the voter that takes over leadership from a host, or "".
	chooseSuccessor(from string, op Operation) string
	// handsOverFirst reports whether an outgoing leader hands over before the new member joins.
	handsOverFirst(op Operation) bool
	// isTolerable reports whether a reading may miss its limit.
	isTolerable(r fitness.Reading, tolerated []fitness.Signal) bool
	// ownReadings returns the readings that concern the host alone. The next call overwrites them.
	ownReadings(host string) []fitness.Reading
	// findDoomedLinks returns the new voter's round trips that will miss their limit.
	findDoomedLinks(op Operation) []fitness.Reading
	// countMissingPings returns how many more pings findLostGain needs.
	countMissingPings(op Operation) int
	// findLostGain returns a reason if a swap for faster writes would end on a slower host.
	findLostGain(op Operation) *reason.Undo
	// checkSilentRemoval returns what is against the replacement of a silent voter now.
	checkSilentRemoval(m Member) []Refusal
	// hasOtherCandidate reports whether another host could take a removed silent voter's place.
	hasOtherCandidate(host string) bool
}

// restartWaitsInNewTerm restarts every wait when a new controller takes over, because its clock may differ from
// the last one's.
func (m *stateMachine) restartWaitsInNewTerm() {
	now := m.inputs.Now
	if m.op.Term != m.inputs.Term {
		m.op.Term, m.op.Resumed, m.op.SoakedSince = m.inputs.Term, now, time.Time{}
		for _, called := range []*time.Time{&m.op.Called, &m.op.Unfenced} {
			if !called.IsZero() {
				*called = now
			}
		}
	}
}

// since returns how long ago something happened, as this controller saw it. A time far in the future is from a
// controller whose clock was ahead. A time slightly in the future means that this host's clock was set back, so
// the wait has just begun.
func (m *stateMachine) since(t time.Time) time.Duration {
	now := m.inputs.Now
	if !t.IsZero() && (m.op.Resumed.After(t) || t.Sub(now) > callTime) {
		t = m.op.Resumed
	}
	if t.IsZero() {
		return 0
	}
	return max(0, now.Sub(t))
}

// lastActFailed reports whether the operation's newest act had this verb and host, and failed.
func (m *stateMachine) lastActFailed(v Verb, host string) bool {
	f := m.inputs.Failed
	return f != nil && f.Operation == m.op.ID && f.Verb == v && f.Host == host
}

// recordFailure notes in the journal why the last act failed. It also lists the hosts that could not save the
// snapshot, and those whose failing orders the operation can skip.
func (m *stateMachine) recordFailure() {
	f := m.inputs.Failed
	if f == nil || f.Operation != m.op.ID {
		return
	}
	m.op.noteDelay(formatFailedAct(f.Verb, f.Host, f.Error))
	stall := m.inputs.Policy.StallTime.Std()
	switch {
	// A snapshot that still runs gets half of the stall time before another voter saves one.
	case f.Verb == SaveSnapshot && (!f.Unknown || m.since(m.op.stepBegan(snapshotStep)) > stall/2):
		others := slices.DeleteFunc(m.op.Unsaved, func(h string) bool { return h == f.Host })
		m.op.Unsaved = append(others, f.Host)
	case m.refusedFor(OrderFailing, f.Host) > startTime && m.canSkipOrder(*f) && !slices.Contains(m.op.Unable, f.Host):
		m.op.Unable = append(m.op.Unable, f.Host)
	}
}

// canSkipOrder reports whether the operation can go on without this order, as if the agent were
// silent. An example is a host whose disk is read-only.
func (m *stateMachine) canSkipOrder(f Failure) bool {
	if f.Host == m.op.ReplacedVoter() && f.Host == m.op.Out && (f.Verb == Fence || f.Verb == Retire) {
		return true // its disk may hang, and CheckMayReplaceSilent has made sure that it would not join again
	}
	s := m.inputs.View.host(f.Host).server()
	switch f.Verb {
	case Fence: // a K3s server would join again without it
		return !m.joinsItself() && (f.Host == m.op.In || f.Host == m.op.Out && m.op.Change() == RemoveDead)
	case Retire: // only the end of the operation needs it
		noVote := f.Host == m.op.In && !m.joinsItself() || f.Host == m.op.Out && m.isOutgoingRemoved()
		return noVote && m.refusedFor(OrderFailing, f.Host) > m.inputs.Policy.StallTime.Std()
	case Unfence: // there is no fence; the order only showed the Term
		return f.Host == m.op.Out && s != nil && !s.Barred()
	}
	return false
}

// serverOf returns what a host's agent reports about its server, or nil if the agent reports
// nothing or cannot carry out orders.
func (m *stateMachine) serverOf(host string) *fitness.ServerFacts {
	if slices.Contains(m.op.Unable, host) {
		return nil
	}
	return m.inputs.View.host(host).server()
}

// findMembers looks up the incoming and the outgoing member. It takes the ID of the incoming one from the
// member list, because the call that added it may have had no answer.
func (m *stateMachine) findMembers() {
	for _, x := range m.inputs.View.Members {
		// A server that joins by itself may have been removed and have joined again.
		again := m.wasSelfJoinOrdered() && m.inputs.View.member(m.op.InMember) == nil
		if (m.op.InMember == "" || again) && m.op.isNewMember(x) {
			m.op.InMember, m.op.SoakedSince = x.ID, time.Time{} // an earlier member's soak does not count
		}
	}
	m.incoming, m.outgoing = m.inputs.View.member(m.op.InMember), m.inputs.View.member(m.op.OutMember)
}

// checkForeignChanges refuses if somebody else added or removed a member, or replaced the cluster. Then the
// operation waits for the owner and repairs nothing.
func (m *stateMachine) checkForeignChanges() []Refusal {
	v := m.inputs.View
	if v.ClusterID != m.op.ClusterID {
		return []Refusal{owner(ClusterReplaced, "",
			fmt.Sprintf("the open operation belongs to cluster %s, but this is %s", m.op.ClusterID, v.ClusterID),
			advice.Textf("check the members, then: %s", advice.Run("suffrage operations stop %s", m.op.ID)))}
	}
	var changes []string
	for _, x := range v.Members {
		if x.ID != m.op.InMember && !slices.Contains(m.op.MembersBefore, x.ID) {
			changes = append(changes, x.Label()+" ("+x.ID+") was added")
		}
	}
	for _, id := range m.op.MembersBefore {
		if m.inputs.View.member(id) == nil && id != m.op.OutMember {
			changes = append(changes, id+" was removed")
		}
	}
	if m.isOutgoingRemoved() && m.givesVote() && (m.incoming == nil || m.incoming.Learner) {
		changes = append(changes, m.op.OutMember+" was removed, but "+m.op.In+" does not vote yet")
	}
	if len(changes) == 0 {
		return nil
	}
	slices.Sort(changes)
	return []Refusal{owner(MembershipChanged, "",
		"the members changed during the operation, and not by its orders: "+strings.Join(changes, ", "),
		advice.Textf("check the members, then: %s", advice.Run("suffrage operations stop %s", m.op.ID)))}
}

// isOutgoingRemoved reports whether the outgoing member is removed. From then on the operation cannot be undone.
func (m *stateMachine) isOutgoingRemoved() bool { return m.op.Change().Takes() && m.outgoing == nil }

// nextAct returns the next act of an operation that nobody has interrupted, or the refusals that delay it. It
// also decides whether the operation goes on or is undone. The act follows from what is observed, and not from the
// journal. So a crash at any point needs no special case.
func (m *stateMachine) nextAct() (*Act, []Refusal) {
	m.acceptUndoRequest()
	if m.op.TurnedBack == "" {
		m.op.markUndone(m.reasonToAbortDrain())
	}
	if m.op.Change().Regrades() {
		return m.nextRegradeAct()
	}
	if isNewCleanUp := m.op.Dead && m.op.OutMember == "" && m.op.stepBegan(cleanUpStep).IsZero(); isNewCleanUp && m.inputs.isWindingDown() {
		return m.finishStopped(m.inputs.reasonNotToBegin().String()) // there is nothing to undo
	}
	if m.isOutgoingRemoved() {
		m.op.unmarkUndone() // an undo is too late
		return m.cleanUp()
	}
	if act := m.finishRefill(); act != nil {
		return act, nil
	}
	if m.op.TurnedBack == "" {
		m.op.markUndone(m.reasonToUndo())
	}
	if m.op.TurnedBack != "" {
		return m.continueUndo()
	}
	if act := m.storeSwap(); act != nil {
		return act, nil
	}
	return m.goForward()
}

// beginAct returns an act, and enters its step in the journal. If the act can take effect after its call has
// ended, the journal also gets the time, so that later acts can wait for it.
func (m *stateMachine) beginAct(v Verb, step, host, member, why string) *Act {
	record := m.op.enterStep(step, m.inputs.Now)
	a := &Act{Verb: v, Step: step, Host: host, Member: member, Why: why}
	late := true // its effect may come after the call has ended
	switch v {
	case AddLearner, StartMember:
		if v == AddLearner || m.joinsItself() && !m.wasSelfJoinOrdered() {
			record.Begun = m.inputs.Now // the wait for the new member begins now
		}
		a.Peer = m.op.InPeer
	case Unfence:
		m.op.Unfenced = m.inputs.Now
	case WithdrawRemoval:
		late = host != m.op.In // that of the new voter was only announced
	case RemoveMember:
		late = m.joinsItself() // after its fence is lifted, a removed server joins again
	case Retire:
		late = m.wasSelfJoinOrdered() && host == m.op.In && m.incoming == nil // it may have added itself just before
	case Drain, SaveSnapshot, StoreSwap, Promote, MoveLeader, Finish, Wait:
		late = false
	}
	if late {
		m.op.Called = m.inputs.Now
	}
	return a
}

// wait returns the act that does nothing in this round, and enters its step in the journal.
func (m *stateMachine) wait(step, why string) *Act { return m.beginAct(Wait, step, "", "", why) }

// finish returns the act that ends the operation with an outcome.
func (m *stateMachine) finish(o Outcome, why string) (*Act, []Refusal) {
	act := m.beginAct(Finish, RecordStep, "", "", cmp.Or(why, string(o)))
	act.Outcome = o
	return act, nil
}

// hasPendingCall reports whether an earlier call may still take effect.
func (m *stateMachine) hasPendingCall() bool { return m.mayTakeEffect(m.op.Called) }

// mayTakeEffect reports whether a call at that time may still take effect. The time is by this
// controller's clock (see restartWaitsInNewTerm), which may have been set back a little.
func (m *stateMachine) mayTakeEffect(called time.Time) bool {
	return !called.IsZero() && m.inputs.Now.Sub(called) < callTime
}

// silentFor returns how long a host's agent has not answered, or 0 if it answers. A host outside the host list
// will never answer, so its time exceeds every timeout.
func (m *stateMachine) silentFor(host string) time.Duration {
	switch h := m.inputs.View.host(host); {
	case h == nil:
		return 1 << 62
	case h.Reachable:
		return 0
	default:
		return max(1, m.since(h.Since))
	}
}

// refusedFor returns how long a refusal of the previous decision has lasted, or 0 if that decision did not have
// it.
func (m *stateMachine) refusedFor(c Code, subject string) time.Duration {
	if p := m.inputs.Previous; p != nil {
		for _, r := range p.Refusals {
			if r.Code == c && r.Subject == subject {
				return m.since(r.Since)
			}
		}
	}
	return 0
}

// checkGuards returns the guards' refusals of the operation in a phase.
func (m *stateMachine) checkGuards(at phase) []Refusal {
	leaves := m.inputs.View.member(cmp.Or(m.op.OutMember, m.op.Member))
	return m.fleet.checkGuards(change{kind: m.op.Change(), leaves: leaves}, at)
}

// checkVotersExcept checks whether a vote may be taken away: every voter but this one must be healthy, even if
// etcd would accept less.
func (m *stateMachine) checkVotersExcept(id string) []Refusal {
	return m.fleet.checkGuards(change{kind: m.op.Change(), leaves: m.inputs.View.member(id)}, voting)
}

// requestedRemoval returns the removal that this operation requested on a host, or nil.
func (m *stateMachine) requestedRemoval(host string) *Removal {
	return lists.Find(m.inputs.View.Removals, func(r Removal) bool { return r.Host == host && r.Operation == m.op.ID })
}
