package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/membership/reason"
)

// removalTimeout is the timeout for a requested removal. After it the operation is undone.
const removalTimeout = 2 * time.Minute

// removeOutgoing fences the outgoing host, requests the removal of its member, and waits for that. It undoes
// the operation if the removal is refused or times out.
func (m *stateMachine) removeOutgoing() (*Act, []Refusal) {
	const step = removeStep
	m.op.enterStep(step, m.inputs.Now)
	s, removal := m.serverOf(m.op.Out), m.requestedRemoval(m.op.Out)
	// Beside one other voter, its vote is needed for its own removal. If it went down behind a fence, the
	// quorum would be lost for good. So it is fenced when it is retired.
	fenced := s != nil && (s.Fenced || m.isResizingAtTwo())
	// A request of an earlier controller was probably refused because its Term had ended, so it
	// does not count. K3s does not compare Terms: there the refusal is real.
	if removal != nil && removal.Refused != "" && removal.Term < m.op.Term && !m.joinsItself() {
		removal = nil
		if !m.op.Asked.After(m.op.Resumed) {
			m.op.Asked = time.Time{}
		}
	}
	if removal != nil && m.op.Asked.IsZero() {
		m.op.Asked = m.inputs.Now // it was to be withdrawn, but was not
	}
	switch {
	case removal != nil && s != nil && !fenced:
		m.op.Asked = time.Time{}
		return m.beginAct(WithdrawRemoval, step, m.op.Out, m.op.OutMember, "its fence is gone"), nil
	case removal != nil && removal.Held && m.outgoingMayHaveWoken():
		m.op.Asked = time.Time{}
		return m.beginAct(WithdrawRemoval, step, m.op.Out, m.op.OutMember, "its etcd answers, but "+m.whyServerUnknown(m.op.Out)), nil
	case removal != nil && removal.Refused != "" && m.outgoingSleeps():
		// An undo would wait for the host to wake up, and four would vote all night.
		m.op.Asked = time.Time{}
		return m.beginAct(WithdrawRemoval, step, m.op.Out, m.op.OutMember, "it was refused, and is requested again: "+removal.Refused), nil
	case removal != nil && removal.Refused != "":
		return m.beginUndo(reason.Undo{Kind: reason.RemovalRefused, Host: m.op.Out, Detail: removal.Refused})
	case !m.op.Asked.IsZero() && m.since(m.op.Asked) > removalTimeout:
		return m.beginUndo(reason.Undo{Kind: reason.RemovalTimedOut, Host: m.op.Out, After: removalTimeout})
	case removal != nil && removal.Held:
		return m.requestRemovalAfterClients(step), nil
	case removal != nil:
		return m.wait(step, "the removal is requested"), nil
	case s == nil && m.op.Change() != RemoveDead && !m.outgoingSleeps(): // the owner has confirmed that a dead voter is gone
		return nil, m.refuseUnproven(FenceNotProven, m.op.Out, "its etcd could start again after its removal")
	case s != nil && m.mayTakeEffect(m.op.Unfenced): // the fence may be an earlier one
		return m.wait(step, "an earlier order to unfence it may still take effect"), nil
	case s != nil && !fenced:
		if m.op.Change() == RemoveDead {
			m.op.enterStep(fenceStep, m.inputs.Now)
		}
		m.recordStateBeforeFence(s)
		return m.beginAct(Fence, step, m.op.Out, m.op.OutMember, "its etcd must not start again after its removal"), nil
	case !m.op.Asked.IsZero() && m.hasPendingCall() && m.since(m.op.Asked) < callTime:
		// The request goes before the member list is read again.
		return m.wait(step, "the removal is under way"), nil
	case !m.op.Asked.IsZero() && m.hasPendingCall():
		return nil, []Refusal{hold(RemovalRefused, m.op.Out, m.op.Out+"'s removal was requested twice, but it is still a member",
			fmt.Sprintf("wait: after %s the operation is undone", removalTimeout))}
	}
	if m.op.Asked.IsZero() {
		m.op.Asked = m.inputs.Now
	}
	if len(m.hostsUsingOutgoing()) > 0 {
		return m.beginAct(AnnounceRemoval, step, m.op.Out, m.op.OutMember, "its clients move to other voters first"), nil
	}
	return m.beginAct(RequestRemoval, step, m.op.Out, m.op.OutMember, m.removalReason()), nil
}

// LeaveTime is how long clients have to leave a voter before its removal continues without them.
// The hosts' datastore endpoints look every second and give open requests ten seconds more. A
// frozen host must not delay the removal.
const LeaveTime = 15 * time.Second

// hostsUsingOutgoing returns the hosts whose endpoints still send clients to the outgoing member, and those whose
// agents do not answer. It returns nil if no host that answers has an endpoint, because then there
// are none.
func (m *stateMachine) hostsUsingOutgoing() []string {
	if !m.inputs.View.hasEndpoints() {
		return nil
	}
	return m.inputs.View.hostsThat(func(h Host) bool {
		if !h.Reachable {
			return h.Name != m.op.Out
		}
		return h.sendsClientsTo(m.op.OutMember)
	})
}

// hasEndpoints reports whether a host that answers has a datastore endpoint.
func (v View) hasEndpoints() bool {
	return slices.ContainsFunc(v.Hosts, func(h Host) bool { return h.Reachable && h.Facts.Endpoint != nil })
}

// requestRemovalAfterClients waits until the clients have left, or their time is over, then requests the removal.
func (m *stateMachine) requestRemovalAfterClients(step string) *Act {
	hosts := m.hostsUsingOutgoing()
	if took := m.since(m.op.Asked); len(hosts) > 0 && took < LeaveTime {
		return m.wait(step, fmt.Sprintf("clients on %s are moving from %s to other voters", strings.Join(hosts, ", "), m.op.Out))
	}
	why := m.removalReason()
	if len(hosts) > 0 {
		why += fmt.Sprintf("; clients on %s have had %s to leave it", strings.Join(hosts, ", "), LeaveTime)
		m.op.noteDelay(why)
	}
	return m.beginAct(RequestRemoval, step, m.op.Out, m.op.OutMember, why)
}

// removalReason says why the outgoing member is removed.
func (m *stateMachine) removalReason() string {
	if m.op.removesSilentVoter() {
		return "it has been silent for longer than the owner allows"
	}
	if m.op.Change() == RemoveDead {
		return m.op.By + " says that it is dead"
	}
	return "its vote is no longer needed"
}

// whyServerUnknown says why nothing is known about a host's server.
func (m *stateMachine) whyServerUnknown(host string) string {
	switch h := m.inputs.View.host(host); {
	case slices.Contains(m.op.Unable, host):
		return "Suffrage's agent there fails to carry out orders"
	case h != nil && h.Reachable && h.Facts.ServerError != "":
		return "Suffrage's agent there cannot read the state of its etcd server: " + h.Facts.ServerError
	case h != nil && h.Reachable:
		return "Suffrage's agent there controls no etcd server"
	}
	return "Suffrage's agent there does not answer"
}

// refuseUnproven returns the refusal for a host whose agent does not report its fence or its grade. After a
// window the owner must act.
func (m *stateMachine) refuseUnproven(c Code, host, consequence string) []Refusal {
	r := hold(c, host, "Suffrage cannot check "+host+": "+m.whyServerUnknown(host)+", so "+consequence, agentStatus.On(host))
	if max(m.silentFor(host), m.refusedFor(c, host)) > m.inputs.Policy.Window() {
		r.leaveToOwner(advice.Textf("bring %s or Suffrage's agent there back; %s", host, m.inputs.goneVoterAdvice(host)))
		noVote := host != m.op.Regrade && !slices.Contains(m.voters, host)
		if noVote || m.inputs.View.voterAnswers(host) { // remove-dead would refuse
			r.SetNext(advice.Textf("bring %s or Suffrage's agent there back; if it is gone for good: %s",
				host, advice.Run("suffrage operations stop %s", m.op.ID)))
		}
	}
	return []Refusal{r}
}

// cleanUp retires the host whose member was removed, and completes the operation. It waits at most the stall
// time for a silent host: that host is fenced, and its old datastore disqualifies it as a candidate. It does
// not wait for a dead one. It also waits at most the stall time for an unhealthy voter, because an open
// operation would keep the owner from removing that.
func (m *stateMachine) cleanUp() (*Act, []Refusal) {
	const step = cleanUpStep
	if act := m.retireHost(m.op.Out, step); act != nil {
		return act, nil
	}
	if m.requestedRemoval(m.op.In) != nil { // an undo had announced it
		return m.beginAct(WithdrawRemoval, step, m.op.In, m.op.InMember, "it keeps its vote"), nil
	}
	stall := m.inputs.Policy.StallTime.Std()
	if m.serverOf(m.op.Out) == nil && m.op.Change() != RemoveDead && m.since(m.op.stepBegan(step)) < stall {
		return m.wait(step, m.op.Out+" cannot be cleaned up yet: "+m.whyServerUnknown(m.op.Out)), nil
	}
	m.op.enterStep(RecordStep, m.inputs.Now)
	refusals := m.checkVotersExcept("")
	switch {
	case len(refusals) == 0:
		return m.finishOnceBackAsAgent()
	case m.since(m.op.stepBegan(RecordStep)) < stall:
		return nil, refusals
	}
	return m.finish(Completed, "the voters are as planned; "+refusals[0].String())
}

// whyNotCleanedUp says why the outgoing host is no standby although its agent answers, or returns "". The plan promises
// nothing for a host that is silent.
func (m *stateMachine) whyNotCleanedUp() string {
	h := m.inputs.View.host(m.op.Out)
	if h == nil || !h.Reachable || m.serverOf(m.op.Out) != nil {
		return ""
	}

	why := m.op.Out + " was not cleaned up: " + m.whyServerUnknown(m.op.Out)
	if h.Facts.ServerError != "" {
		return why
	}
	return advice.Textf("%s; %s", why, agentLog.On(m.op.Out)).Plain()
}

// agentStartTime is how long a former K3s server may take to be a Ready agent.
const agentStartTime = 2 * time.Minute

// finishOnceBackAsAgent completes the operation when the outgoing host can run pods again. If that takes too long, the
// record says so. The voters do not depend on it.
func (m *stateMachine) finishOnceBackAsAgent() (*Act, []Refusal) {
	const planned = "the voters are as planned and healthy"
	if why := m.whyNotCleanedUp(); why != "" {
		m.op.noteDelay(why)
		return m.finish(Completed, planned+", but "+why)
	}

	why := m.inputs.View.host(m.op.Out).whyNotBackAsAgent()
	if why == "" || m.op.Change() == RemoveDead {
		return m.finish(Completed, planned)
	}
	if m.since(m.op.stepBegan(RecordStep)) < min(agentStartTime, m.inputs.Policy.StallTime.Std()) {
		return m.wait(RecordStep, why), nil
	}
	why = advice.Textf("%s; %s", why, advice.Sudo("journalctl -u k3s-agent").On(m.op.Out)).Plain()
	m.op.noteDelay(why)
	return m.finish(Completed, planned+", but "+why)
}

// retireHost stops and fences the etcd of a host that lost its member, moves its datastore aside, and
// withdraws a requested removal. It returns nil if nothing is left to do, or the agent does not
// answer.
func (m *stateMachine) retireHost(host, step string) *Act {
	s := m.serverOf(host)
	if s != nil && !s.AtRest() {
		return m.beginAct(Retire, step, host, "", "it has no vote now, so its etcd stops and its datastore is moved aside")
	}
	if m.requestedRemoval(host) != nil {
		return m.beginAct(WithdrawRemoval, step, host, "", "the removal is done")
	}
	return nil
}
