package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership/reason"
)

// With K3s, the outgoing server becomes etcd-only before it loses its vote. Otherwise its API server
// would outlive its member, and clients would keep sending it requests that hang. The journal has
// the step "regrade" from the first order on, and the host's agent reports the grade.

// stepDownOutgoing makes the outgoing server etcd-only, and then goes on to its removal. It does not wait for
// the restarted member or its kubelet: the sooner the host runs K3s's agent, the less its pods notice.
func (m *stateMachine) stepDownOutgoing() (*Act, []Refusal) {
	s, begun := m.serverOf(m.op.Out), m.op.wasStepDownOrdered()
	switch {
	case m.op.Change() == RemoveDead, s == nil, s.Grade == fitness.EtcdOnly:
		return m.removeOutgoing()
	case s.Barred(), m.requestedRemoval(m.op.Out) != nil: // it must not start again
		return m.removeOutgoing()
	case !begun && (!m.inputs.mayStepDown(m.op.Out, len(m.voters)) || len(m.otherServers()) == 0):
		return m.removeOutgoing()
	case begun && m.isRegradePending(m.op.Out):
		return m.wait(regradeStep, "its restart was ordered and may still happen"), nil
	case !s.Running || !m.outgoing.Responding: // it serves nobody
		return m.removeOutgoing()
	case m.inputs.View.restartProblem(m.op.Out) != nil: // the problem appeared after an order that had no effect
		return m.removeOutgoing()
	case m.fleet.findQuorumThreats(m.op.Out) != nil: // its removal needs no restart
		return m.removeOutgoing()
	case m.hasPendingCall() && (!m.op.Asked.IsZero() || !begun && !m.op.stepBegan(removeStep).IsZero()):
		return m.wait(HandOverStep, earlierOrder), nil // a removal that was requested or withdrawn may still happen
	case begun && m.since(m.op.stepBegan(regradeStep)) > m.serveTimeout():
		return m.beginUndo(reason.Undo{Kind: reason.StepDownTimedOut, Host: m.op.Out, After: m.serveTimeout(), Detail: m.op.lastDelay()})
	}
	m.op.Asked = time.Time{} // if a removal is in the journal, its request never arrived
	if !slices.ContainsFunc(m.otherServers(), m.servesAPI) {
		m.op.enterStep(HandOverStep, m.inputs.Now)
		return nil, []Refusal{hold(NoRemovalActor, m.op.Out, "no voter except "+m.op.Out+" has an API server that is ready",
			"wait until one has; meanwhile "+m.op.Out+" keeps its vote")}
	}
	act, refusals := m.restartWithGrade(regradeStep, fitness.EtcdOnly, s, "its API server must stop before its member is removed")
	if len(refusals) > 0 && m.refusedFor(refusals[0].Code, refusals[0].Subject) > maxExtraVoterTime && !m.outgoingLags() {
		return m.beginUndo(reason.Undo{Kind: reason.RestartRefused, Host: m.op.Out, After: maxExtraVoterTime, Detail: refusals[0].String()})
	}
	return act, refusals
}

// isRegradePending reports whether an earlier order may still take effect. An order to regrade that
// has surely failed is repeated at once.
func (m *stateMachine) isRegradePending(host string) bool {
	return m.hasPendingCall() && (!m.lastActFailed(Regrade, host) || m.inputs.Failed.Unknown)
}

// otherServers are the voters that stay and may run an API server.
func (m *stateMachine) otherServers() []string {
	return only(m.voters, func(v string) bool {
		return v != m.op.Out && m.inputs.View.host(v) != nil && m.inputs.View.host(v).Grade() != fitness.EtcdOnly
	})
}

// servesAPI reports whether a host's API server is ready. With an older agent, it counts if it runs.
func (m *stateMachine) servesAPI(host string) bool {
	s := m.inputs.View.host(host).server()
	return s != nil && s.Running && (s.Checks == nil || s.Checks.APIServer == "")
}

// reviveOutgoing gives the outgoing host its kubelet back while its removal is delayed. It returns nil
// if that is not needed, or not safe now.
func (m *stateMachine) reviveOutgoing() *Act {
	s := m.serverOf(m.op.Out)
	if !m.op.wasStepDownOrdered() || s == nil || m.since(m.op.stepBegan(regradeStep)) > m.serveTimeout() {
		return nil
	}
	act, _ := m.reviveKubelet(regradeStep, s)
	return act
}

// undoStepDown makes the outgoing server full again, if the operation has stepped it down and is undone.
// It returns nothing once the server serves. It gives up waiting for that after twice the stall time. A server
// that would not start again stays etcd-only. So does one that cannot restart beside an unsteady voter.
func (m *stateMachine) undoStepDown() (*Act, []Refusal) {
	if !m.op.wasStepDownOrdered() {
		return nil, nil
	}
	s := m.inputs.View.host(m.op.Out).server()
	// The unsteady voter may be the new one, so that is removed first.
	mayRestart := m.inputs.View.restartProblem(m.op.Out) == nil && (m.incoming != nil || !m.isRestartRisky(m.op.Out))
	switch {
	case s == nil:
		return nil, m.refuseUnproven(GradeNotProven, m.op.Out, "its grade is not known")
	case s.Grade != fitness.Full && m.isRegradePending(m.op.Out):
		return m.wait(undoStep, earlierOrder), nil
	case mayRestart && (s.Grade == "" || s.Stepped):
		return m.restartWithGrade(undoStep, fitness.Full, s, "it keeps its vote, so it runs its API server again")
	case s.Term < m.op.Term && !slices.Contains(m.op.Unable, m.op.Out):
		// Once the agent has seen this Term, it refuses an earlier controller's order to step down.
		return m.beginAct(Unfence, undoStep, m.op.Out, m.op.OutMember, "its grade is as before, and this cancels older orders"), nil
	case s.Grade == "" || s.Stepped: // the result of the undo names the repair
	case failsToServe(s) && m.since(m.op.stepBegan(undoStep)) < 2*m.inputs.Policy.StallTime.Std():
		return m.wait(undoStep, m.op.Out+" is a full server again, but "+whyNotServing(s)), nil
	}
	return nil, nil
}
