package membership

import (
	"fmt"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/membership/reason"
)

// nextRegradeAct returns the next act of an operation that changes a grade. The member stays. The
// server restarts once, once more if its kubelet is misrouted, and again if the operation is undone.
//
// As in a swap, the journal is written before the order, and the host's agent reports the
// result. It reports a grade only if K3s's settings and its process agree.
func (m *stateMachine) nextRegradeAct() (*Act, []Refusal) {
	if m.op.TurnedBack == "" {
		m.op.markUndone(m.reasonToUndoRegrade())
	}
	step, to, undoing := regradeStep, m.op.To, m.op.TurnedBack != ""
	switch {
	case undoing && m.op.Called.IsZero():
		return m.finish(Undone, m.op.TurnedBack)
	case undoing:
		step, to, m.op.SoakedSince = undoStep, oppositeGrade(to), time.Time{}
		m.op.enterStep(step, m.inputs.Now)
	case m.op.Called.IsZero():
		if m.needsDrain() {
			return m.drainForStepDown()
		}
		if refusals := m.checkStartGuards(HandOverStep); len(refusals) > 0 {
			return nil, refusals
		}
	}
	s := m.serverOf(m.op.Regrade)
	switch {
	case s == nil:
		m.op.SoakedSince = time.Time{}
		return nil, m.refuseUnproven(GradeNotProven, m.op.Regrade, "its grade is not known")
	case s.Grade != to && m.hasPendingCall():
		return m.wait(step, "its restart was ordered and may still happen"), nil
	case s.Grade != to && undoing && m.inputs.View.restartProblem(m.op.Regrade) != nil:
		return m.finish(Undone, m.op.TurnedBack+m.keptGradeClause(m.op.Regrade, to))
	case s.Grade != to && undoing && m.isRestartRisky(m.op.Regrade):
		return m.finish(Undone, m.op.TurnedBack+m.keptGradeClause(m.op.Regrade, to))
	case s.Grade != to && undoing:
		return m.restartWithGrade(step, to, s, m.op.TurnedBack)
	case s.Grade != to:
		return m.restartWithGrade(step, to, s, "it keeps its vote, and the other voters serve while it restarts")
	case undoing && s.Term < m.op.Term:
		// An order of an earlier controller may still be on its way. Once the agent has seen this
		// Term, it refuses that order.
		return m.beginAct(Unfence, step, m.op.Regrade, m.op.Member, "its grade is as before, and this cancels older orders"), nil
	case undoing:
		return m.finishRegradeUndo(step, s)
	}
	return m.soakRegrade(s)
}

// oppositeGrade returns etcd-only for full, and full for etcd-only.
func oppositeGrade(g fitness.Grade) fitness.Grade {
	if g == fitness.Full {
		return fitness.EtcdOnly
	}
	return fitness.Full
}

// reasonToUndoRegrade says why a regrade should be undone, or returns nil.
func (m *stateMachine) reasonToUndoRegrade() *reason.Undo {
	in, host := m.inputs, m.op.Regrade
	stall := in.Policy.StallTime.Std()
	automatic := m.op.By == ByController
	memory := lists.Find(m.fleet.ownReadings(host), func(memory fitness.Reading) bool { return memory.Signal == fitness.Memory })
	problem := in.View.restartProblem(host)
	switch halt := in.reasonNotToBegin(); {
	case m.op.Change() == StepDown && in.View.host(host).hasUncheckedKubelet():
		return &reason.Undo{Kind: reason.KubeletUnchecked, Host: host}
	case !m.op.Called.IsZero():
		s := m.serverOf(host)
		if s != nil && s.Checks != nil {
			stall = m.serveTimeout()
		}
		if m.op.SoakedSince.IsZero() && m.since(m.op.stepBegan(regradeStep)) > stall && !m.hasPendingCall() {
			return &reason.Undo{Kind: reason.RegradeTimedOut, Host: host, Value: string(m.op.To), After: stall, Detail: whyNotServing(s)}
		}
	case halt != nil:
		return halt
	case problem != nil:
		return &reason.Undo{Kind: reason.StartWouldFail, Host: host, Detail: fmt.Sprintf("%s; %s", problem.Text, problem.Next)}
	case m.sinceStart() > stall:
		return &reason.Undo{Kind: reason.NothingChanged, After: stall, Detail: m.op.lastDelay()}
	case automatic && m.op.Change() == StepDown && memory.Band == fitness.Under && memory.Whole():
		return &reason.Undo{Kind: reason.MemoryRecovered, Host: host, After: in.Policy.holdDuration()}
	case automatic && m.op.Change() == StepUp && isOverFor(memory, 0):
		return &reason.Undo{Kind: reason.MemoryShortAgain, Host: host}
	}
	return nil
}

// serveTimeout returns the timeout for the start of an API server and a kubelet. Even with a short stall time,
// it leaves room for a second restart. It grows with the round trips between the voters.
func (m *stateMachine) serveTimeout() time.Duration {
	timeout := max(m.inputs.Policy.StallTime.Std(), 2*time.Minute)
	if worst := m.op.WorstBefore; worst != nil {
		reads := time.Duration(apiServerRoundTrips*min(*worst, maxRoundTrip)) * time.Second
		timeout = max(timeout, time.Minute+reads)
	}
	return timeout
}

// serverToRestart returns the host whose grade the operation changes, and the ID of its member.
func (m *stateMachine) serverToRestart() (host, member string) {
	if m.op.Change().Regrades() {
		return m.op.Regrade, m.op.Member
	}
	return m.op.Out, m.op.OutMember
}

// restartWithGrade orders the server to restart with a grade. That stops the voter's etcd, so it needs the
// same guards as a host that goes down, and it must not lead. Exception: its process is down already.
func (m *stateMachine) restartWithGrade(step string, to fitness.Grade, s *fitness.ServerFacts, why string) (*Act, []Refusal) {
	host, member := m.serverToRestart()
	x := m.inputs.View.member(member)
	if s.Running || x != nil && x.Responding {
		if refusals := m.checkRestart(m.op.Change(), x); len(refusals) > 0 {
			return nil, refusals
		}
		if m.leader == host {
			if step == regradeStep {
				step = HandOverStep
			}
			return m.moveLeaderFrom(step, host)
		}
	}
	act := m.beginAct(Regrade, step, host, member, why)
	act.To = to
	return act, nil
}

// checkRestart returns the guards' refusals to restart a voter for a kind of change.
func (m *stateMachine) checkRestart(k ChangeKind, x *Member) []Refusal {
	return m.fleet.checkGuards(change{kind: k, leaves: x}, stopping)
}

// isRestartRisky reports whether a server runs, and a crash of another voter during its restart would cost the quorum.
func (m *stateMachine) isRestartRisky(host string) bool {
	s := m.serverOf(host)
	runs := s != nil && s.Running || m.inputs.View.voterAnswers(host)
	return runs && m.fleet.findQuorumThreats(host) != nil
}

// reviveKubelet restarts an etcd-only server once more if K3s sends its kubelet to the host's own stopped API
// server. It waits until the first order cannot take effect any more: by then the other API servers have
// dropped that address. It returns nothing if no restart is needed, and the refusals if none is safe now.
func (m *stateMachine) reviveKubelet(step string, s *fitness.ServerFacts) (*Act, []Refusal) {
	_, member := m.serverToRestart()
	x := m.inputs.View.member(member)
	misrouted := s.Grade == fitness.EtcdOnly && s.Checks != nil && s.Checks.Misrouted
	answers := x != nil && x.Responding // until its etcd answers, K3s knows no other address
	if !misrouted || !answers || s.Barred() || m.hasPendingCall() || len(m.voters) < 3 {
		return nil, nil
	}
	return m.restartWithGrade(step, fitness.EtcdOnly, s, "its kubelet reaches no API server until K3s restarts once more")
}

// checkRestartedServer says what is wrong with the server after its restart: first with its member, then with its
// API server or its kubelet.
func (m *stateMachine) checkRestartedServer(s *fitness.ServerFacts) []Refusal {
	x := m.inputs.View.member(m.op.Member)
	var refusals []Refusal
	for _, guard := range []func(Inputs) []Refusal{guardVoters, guardLeader, guardMemberLists} {
		for _, r := range guard(*m.inputs) {
			if x == nil || r.Subject == x.Label() || r.Subject == x.ID || r.Code == NoLeader {
				refusals = append(refusals, r)
			}
		}
	}
	if why := whyNotServing(s); failsToServe(s) && len(refusals) == 0 {
		refusals = append(refusals, notServingRefusal(m.op.Regrade, why))
	}
	return refusals
}

// soakRegrade completes a regrade once the server has been healthy for the soak. Its member must answer, have
// caught up, and agree with the others. The API server and the kubelet must work, if the server runs them.
// Other voters do not matter, because an open operation would keep the owner from repairing them.
func (m *stateMachine) soakRegrade(s *fitness.ServerFacts) (*Act, []Refusal) {
	const step = soakStep
	if refusals := m.checkRestartedServer(s); len(refusals) > 0 {
		m.resetSoak(refusals)
		act, against := m.reviveKubelet(regradeStep, s)
		if act != nil {
			return act, nil
		}
		m.op.enterStep(step, m.inputs.Now)
		return nil, append(refusals, against...)
	}
	if m.op.SoakedSince.IsZero() {
		m.op.SoakedSince = m.inputs.Now
	}
	soaked, soak := m.since(m.op.SoakedSince), m.inputs.Policy.Soak
	if soaked < soak.Std() {
		return m.wait(step, fmt.Sprintf("its etcd has been healthy for %s of %s", soaked.Round(time.Second), soak)), nil
	}
	if m.hasPendingCall() {
		return m.wait(step, earlierOrder), nil
	}
	return m.finish(Completed, fmt.Sprintf("%s is %s and healthy", m.op.Regrade, m.op.To))
}

// finishRegradeUndo ends an undone regrade once the server is healthy with its old grade. It does not wait
// forever for a member that does not come back.
func (m *stateMachine) finishRegradeUndo(step string, s *fitness.ServerFacts) (*Act, []Refusal) {
	if m.hasPendingCall() {
		return m.wait(step, earlierOrder), nil
	}
	if refusals := m.checkRestartedServer(s); len(refusals) > 0 && m.since(m.op.stepBegan(step)) < 2*m.inputs.Policy.StallTime.Std() {
		act, against := m.reviveKubelet(step, s)
		if act != nil {
			return act, nil
		}
		return nil, append(refusals, against...)
	}
	if m.op.Change() == StepUp && (m.inputs.View.host(m.op.Regrade).hasUncheckedKubelet() || failsToServe(s)) {
		return m.finish(Undone, m.op.TurnedBack+"; if its Node does not become Ready, restart K3s there")
	}
	return m.finish(Undone, m.op.TurnedBack)
}

// keptGradeClause continues the result of an undo that could not restart a server with its former grade. Otherwise it
// returns "".
func (m *stateMachine) keptGradeClause(host string, former fitness.Grade) string {
	p, threats := m.inputs.View.restartProblem(host), m.fleet.findQuorumThreats(host)
	regrade := advice.Run("suffrage regrade %s %s", host, former)
	switch {
	case p == nil && threats == nil, m.inputs.View.host(host).Grade() == former:
		return ""
	case p == nil:
		return advice.Textf("; %s was not made %s again, because %s; once that has stopped: %s",
			host, former, threats[0].describe(), regrade).Plain()
	}
	return advice.Textf("; %s was not made %s again, because its next start would fail: %s; %s; then: %s",
		host, former, p.Text, p.Next, regrade).Plain()
}
