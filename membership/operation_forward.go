package membership

import (
	"cmp"
	"slices"
	"time"

	"suffrage/internal/base/advice"
)

// startTime is the timeout for the start of a new member's process. The host reports at once
// whether it runs. Its etcd answers later (internal/notes/etcd.md#late-answers-of-a-new-member).
const startTime = 30 * time.Second

// goForward returns the next act of an operation that goes on as planned.
func (m *stateMachine) goForward() (*Act, []Refusal) {
	if act := m.moveLeaderOffDamaged(); act != nil {
		return act, nil
	}
	joinIsNext := m.givesVote() && m.incoming == nil
	switch {
	case m.op.Snapshot == nil:
		return m.saveSnapshot()
	case joinIsNext && m.outgoingLeads() && m.op.stepBegan(HandOverStep).IsZero() && m.fleet.handsOverFirst(*m.op):
		// This is tried once: it hands over again before it is removed.
		if refusals := m.checkStartGuards(snapshotStep); len(refusals) > 0 {
			return nil, refusals
		}
		return m.moveLeaderFrom(HandOverStep, m.op.Out)
	case joinIsNext:
		return m.joinNewMember()
	case m.incoming != nil && m.incoming.Learner:
		return m.promoteLearner()
	}
	return m.soakThenRemove()
}

// outgoingLeads reports whether the outgoing voter leads etcd.
func (m *stateMachine) outgoingLeads() bool { return m.outgoing != nil && m.leader == m.op.Out }

// saveSnapshot orders a voter to save the operation's snapshot, and goes on once one reports it. It prefers a
// voter with room, and then one that is not the busy leader. A copy only on the outgoing host does not count.
// If one voter fails, another one tries, because a full disk affects one host only.
func (m *stateMachine) saveSnapshot() (*Act, []Refusal) {
	if refusals := m.checkStartGuards(snapshotStep); len(refusals) > 0 {
		return nil, refusals
	}
	savers := only(m.voters, func(v string) bool {
		return v != m.op.Out && m.serverOf(v) != nil && !m.inputs.View.isDamaged(v)
	})
	for _, v := range savers {
		for _, ref := range m.serverOf(v).Snapshots {
			if ref.Operation == m.op.ID {
				m.op.Snapshot = &SnapshotRef{Host: v, File: ref.File, Revision: ref.Revision, Size: ref.Size, Hash: ref.Hash}
				return m.goForward()
			}
		}
	}
	if len(savers) == 0 {
		return nil, []Refusal{hold(SnapshotFailed, "",
			"no remaining voter can save a snapshot, because none of their agents reports an etcd server",
			advice.Textf("wait until one does, or see the agents' logs: %s", advice.Run("journalctl -u suffrage-agent")))}
	}
	best := slices.MinFunc(savers, func(x, y string) int {
		return cmp.Or(cmp.Compare(slices.Index(m.op.Unsaved, x), slices.Index(m.op.Unsaved, y)),
			trueFirst(m.inputs.View.hasSnapshotRoom(x), m.inputs.View.hasSnapshotRoom(y)), trueFirst(x != m.leader, y != m.leader))
	})
	return m.beginAct(SaveSnapshot, snapshotStep, best, "", "every change begins with a snapshot"), nil
}

// givesVote reports whether the operation gives a host a vote.
func (m *stateMachine) givesVote() bool { return m.op.Change().Gives() }

// joinsItself reports whether the server joins and is promoted without further orders once it runs.
// K3s does that.
func (m *stateMachine) joinsItself() bool { return m.inputs.Policy.Distro().JoinsItself }

// wasSelfJoinOrdered reports whether the server of a new member that joins by itself was ordered to start.
// From then on it may appear in the member list at any moment.
func (m *stateMachine) wasSelfJoinOrdered() bool {
	return m.joinsItself() && m.givesVote() && !m.op.Called.IsZero()
}

// joinNewMember adds the new member, or starts a server that joins by itself and waits until it is listed.
// Once that server runs, no guard can delay it: reasonToUndo ends the operation instead.
func (m *stateMachine) joinNewMember() (*Act, []Refusal) {
	s := m.serverOf(m.op.In)
	switch {
	case !m.joinsItself():
	case s != nil && s.Role == "voter" && s.Running:
		return m.wait(joinStep, "its server runs and will join as a learner"), nil
	case s == nil && m.wasSelfJoinOrdered():
		return m.wait(joinStep, m.op.In+" cannot join yet: "+m.whyServerUnknown(m.op.In)), nil
	}
	refusals := m.checkStartGuards(joinStep)
	if r := m.checkNewcomerNeeds(starting); r != nil {
		refusals = append(refusals, cannotGetVote(m.op.In, *r))
	} else if s == nil {
		refusals = append(refusals, hold(NoCandidate, m.op.In, m.op.In+" cannot join yet: "+m.whyServerUnknown(m.op.In),
			advice.Textf("%s; if nothing changes within %s, the operation ends", agentStatus.On(m.op.In), m.inputs.Policy.StallTime)))
	}
	if len(refusals) > 0 {
		return nil, refusals
	}
	if !m.joinsItself() {
		return m.beginAct(AddLearner, joinStep, m.op.In, "", "it joins as a learner, without a vote"), nil
	}
	return m.beginAct(StartMember, joinStep, m.op.In, "", "its server joins as a learner, without a vote"), nil
}

// checkStartGuards enters a step, and checks the guards again before the operation's first change.
func (m *stateMachine) checkStartGuards(step string) []Refusal {
	m.op.enterStep(step, m.inputs.Now)
	return m.checkGuards(starting)
}

// checkNewcomerNeeds returns the first condition for a vote that the incoming host does not meet in a phase, or
// nil.
func (m *stateMachine) checkNewcomerNeeds(at phase) *Refusal {
	if m.inputs.View.host(m.op.In) == nil {
		return new(owner(NoCandidate, m.op.In, "it was removed from the host list",
			advice.Textf("add it to the host list again, or stop the operation: %s", advice.Run("suffrage operations stop %s", m.op.ID))))
	}
	return m.fleet.checkNeeds(m.op.In, vacancy{out: m.op.Out}, at)
}

// promoteLearner starts the learner's etcd if it does not run, and gives it its vote once the guards allow
// that. K3s promotes its learner by itself, so there it only waits.
func (m *stateMachine) promoteLearner() (*Act, []Refusal) {
	s := m.serverOf(m.op.In)
	if s == nil {
		return m.wait(joinStep, m.op.In+" cannot join yet: "+m.whyServerUnknown(m.op.In)), nil
	}
	if !s.Running {
		as := m.op.InMember
		if m.joinsItself() { // its server knows which one it is
			as = ""
		}
		return m.beginAct(StartMember, joinStep, m.op.In, as, "its etcd must run to catch up"), nil
	}
	if refusals := append(m.checkGuards(promoting), m.checkCriticalLearner()...); len(refusals) > 0 {
		return nil, refusals
	}
	if m.joinsItself() {
		return m.wait(promoteStep, "K3s promotes it when it has caught up"), nil
	}
	return m.beginAct(Promote, promoteStep, m.op.In, m.op.InMember, "etcd refuses this until it has caught up"), nil
}

// checkCriticalLearner checks a learner whose vote the quorum will need, for instance beside one voter, or
// beside three of which the outgoing one lags. It must meet the conditions for a voter before its
// promotion. etcd promotes a frozen learner too (internal/notes/etcd.md#learner-readiness), and without its
// answer nothing could be undone.
func (m *stateMachine) checkCriticalLearner() []Refusal {
	all := len(m.inputs.View.Voters()) // the guards require that all of them answer
	good := all
	if m.outgoingLags() {
		good--
	}
	if good >= Quorum(all+1) {
		return nil
	}
	if !m.incoming.Responding {
		return []Refusal{hold(NewVoterNotResponding, m.op.In,
			"every write will need "+m.op.In+"'s vote, but it does not answer: "+m.incoming.Error,
			"wait until "+m.op.In+" answers; it gets its vote after that")}
	}
	return m.checkCaughtUp()
}

// outgoingLags reports whether the outgoing voter lags or reports errors. Then the operation cannot
// rely on it or keep it.
func (m *stateMachine) outgoingLags() bool {
	if m.outgoing == nil {
		return false
	}
	refusals := m.fleet.checkGuards(change{kind: m.op.Change()}, promoting)
	return slices.ContainsFunc(refusals, func(r Refusal) bool { return r.Subject == m.outgoing.Label() })
}

// isStartUnderWay reports whether the incoming host was still working on its order to start when the
// controller stopped waiting for the answer.
func (m *stateMachine) isStartUnderWay() bool {
	unanswered := m.lastActFailed(StartMember, m.op.In) && m.inputs.Failed.Unknown
	return m.wasSelfJoinOrdered() && unanswered && m.since(m.op.stepBegan(joinStep)) < joinOrderTime
}
