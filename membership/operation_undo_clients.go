package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// An undo moves the clients away from the new voter as a swap does from the old one. A K3s server steps down to
// etcd-only. With Suffrage's etcd the removal is announced, and the endpoints leave while the undo waits after its
// fence. An older controller skips this, and still cleans up both when it retires the host.

// moveClientsTime limits the attempts to move the clients. It leaves room for a second order after one without an answer.
const moveClientsTime = 90 * time.Second

// moveClientsOffNewcomer returns the next act that moves the clients away from the new voter. It returns nil if they
// have left, if they cannot, or if their time is over.
func (m *stateMachine) moveClientsOffNewcomer() *Act {
	s := m.serverOf(m.op.In)
	// A new controller does not begin this time again. If its clock differs, the clients may get less.
	began := m.op.findUndoStage(movingClients, m.op.In)
	if s == nil || !s.LeavesGently || began != nil && m.inputs.Now.Sub(began.at).Abs() > moveClientsTime {
		return nil
	}
	var act *Act
	switch {
	case m.joinsItself():
		act = m.stepDownNewcomer(s)
	case m.incoming.Responding && m.inputs.View.hasEndpoints() && m.requestedRemoval(m.op.In) == nil:
		act = m.beginAct(AnnounceRemoval, undoStep, m.op.In, m.op.InMember, "its clients move to other voters first")
	}
	if act != nil && (act.Changes() || !m.hasPendingCall()) { // their time begins after the wait for earlier orders
		m.noteUndoStage(movingClients, m.op.In)
	}
	return act
}

// stepDownNewcomer returns the next act that makes the new server etcd-only, or nil.
func (m *stateMachine) stepDownNewcomer(s *fitness.ServerFacts) *Act {
	in, ordered := m.op.In, m.op.wasNewcomerSteppedDown()
	others := lists.Without(m.voters, []string{in})
	isSteppedDown := func(v string) bool { return m.inputs.View.host(v).isSteppedDown() }
	switch {
	case s.Grade == fitness.EtcdOnly, !ordered && !m.inputs.mayStepDown(in, len(m.voters)):
		return nil
	case ordered && !s.Barred() && m.isRegradePending(in):
		return m.wait(undoStep, "the restart of "+in+" was ordered and may still happen")
	case !s.Running || !m.incoming.Responding: // it serves nobody
		return nil
	case m.inputs.View.restartProblem(in) != nil:
		return nil
	case m.isRestartRisky(in):
		return nil
	case slices.ContainsFunc(others, isSteppedDown), !slices.ContainsFunc(others, m.servesAPI):
		return nil
	}
	// Undoing a new vote is shrinking, whatever the operation was.
	switch refusals := m.checkRestart(Shrink, m.incoming); {
	case len(refusals) > 0:
		m.op.noteDelay(refusals[0].String())
		return m.wait(undoStep, in+" cannot restart yet: "+refusals[0].String())
	case m.canUnfence(in): // K3s may have promoted a learner behind its fence
		return m.beginAct(Unfence, undoStep, in, m.op.InMember, "it must restart once without its API server")
	case s.Barred(), m.op.wasStepDownOrdered() && m.isRegradePending(in): // a late order could restart the old voter too
		return m.wait(undoStep, earlierOrder)
	}
	act := m.beginAct(Regrade, undoStep, in, m.op.InMember, "its API server must stop before its member is removed")
	act.To = fitness.EtcdOnly
	return act
}
