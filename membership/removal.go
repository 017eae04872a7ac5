package membership

import (
	"fmt"
	"slices"
	"time"
)

// actionTime is the timeout for a requested removal. After it the operation is undone.
const actionTime = 2 * time.Minute

// fenceOrdered is the record of an order to fence a dead host. Without such an order, undoing the
// operation does not need its agent.
const fenceOrdered = "fence"

// remove is step 7: fence the host, request the removal, and wait for it.
func (m *motion) remove() (*Act, []Refusal) {
	const step = "remove"
	m.op.at(step, m.inputs.Now)
	s, asked := m.serverOf(m.op.Out), m.requested(m.op.Out)
	// Beside one other voter, its vote is needed for its own removal. If it went down behind a fence, the
	// quorum would be lost for good. So it is fenced when it is retired.
	fenced := s != nil && (s.Fenced || m.ofTwo())
	// A request of an earlier controller was probably refused because its Term had ended, so it
	// does not count. K3s does not compare Terms: there the refusal is real.
	if asked != nil && asked.Refused != "" && asked.Term < m.op.Term && !m.byItself() {
		asked = nil
		if !m.op.Asked.After(m.op.Resumed) {
			m.op.Asked = time.Time{}
		}
	}
	if asked != nil && m.op.Asked.IsZero() {
		m.op.Asked = m.inputs.Now // it was to be withdrawn, but was not
	}
	switch {
	case asked != nil && s != nil && !fenced:
		m.op.Asked = time.Time{}
		return m.do(WithdrawRemoval, step, m.op.Out, m.op.OutMember, "its fence is gone"), nil
	case asked != nil && asked.Refused != "" && m.outgoingSleeps():
		// An undo would wait for the host to wake up, and four would vote all night.
		m.op.Asked = time.Time{}
		return m.do(WithdrawRemoval, step, m.op.Out, m.op.OutMember, "it was refused, and is requested again: "+asked.Refused), nil
	case asked != nil && asked.Refused != "":
		return m.turn("the removal of " + m.op.Out + " was refused: " + asked.Refused)
	case !m.op.Asked.IsZero() && m.since(m.op.Asked) > actionTime:
		return m.turn(fmt.Sprintf("nobody carried out the removal of %s within %s", m.op.Out, actionTime))
	case asked != nil && asked.Held:
		return m.announced(step), nil
	case asked != nil:
		return m.wait(step, "the removal is requested"), nil
	case s == nil && m.op.Change() != RemoveDead && !m.outgoingSleeps(): // the owner has confirmed that a dead voter is gone
		return nil, m.unproven(FenceNotProven, m.op.Out, "its etcd could start again after its removal")
	case s != nil && m.mayCome(m.op.Unfenced): // the fence may be an earlier one
		return m.wait(step, "an earlier order to unfence it may still take effect"), nil
	case s != nil && !fenced:
		if m.op.Change() == RemoveDead {
			m.op.at(fenceOrdered, m.inputs.Now)
		}
		return m.do(Fence, step, m.op.Out, m.op.OutMember, "its etcd must not start again after its removal"), nil
	case !m.op.Asked.IsZero() && m.settling() && m.since(m.op.Asked) < callTime:
		// The request goes before the member list is read again.
		return m.wait(step, "the removal is under way"), nil
	case !m.op.Asked.IsZero() && m.settling():
		return nil, []Refusal{hold(RemovalRefused, m.op.Out, "its removal was requested twice, but it is still a member", fmt.Sprintf("wait: after %s the operation is undone", actionTime))}
	}
	if m.op.Asked.IsZero() {
		m.op.Asked = m.inputs.Now
	}
	if len(m.led()) > 0 {
		return m.do(AnnounceRemoval, step, m.op.Out, m.op.OutMember, "its clients move to other voters first"), nil
	}
	return m.do(RequestRemoval, step, m.op.Out, m.op.OutMember, m.unneeded()), nil
}

// untold says why nothing is known about a host's server.
func (m *motion) untold(host string) string {
	switch h := m.inputs.View.host(host); {
	case slices.Contains(m.op.Unable, host):
		return "its agent fails to carry out orders"
	case h != nil && h.Reachable && h.Facts.ServerError != "":
		return "its agent cannot read the state of its etcd server: " + h.Facts.ServerError
	case h != nil && h.Reachable:
		return "its agent controls no etcd server"
	}
	return "its agent does not answer"
}

// unproven says that a host's fence, or its grade, is not known.
func (m *motion) unproven(c Code, host, so string) []Refusal {
	r := hold(c, host, m.untold(host)+", so "+so, onHost(host, agentStatus))
	if max(m.silentFor(host), m.heldFor(c, host)) > m.inputs.Policy.Window() {
		r.Kind, r.Next = Owner, "bring "+host+" or its agent back; "+m.inputs.ifGone(host)
		noVote := host != m.op.Regrade && !slices.Contains(m.voters, host)
		if noVote || m.inputs.View.answers(host) { // remove-dead would refuse
			r.Next = "bring " + host + " or its agent back; if it is gone for good: suffrage operations stop " + m.op.ID
		}
	}
	return []Refusal{r}
}

// cleanUp is step 8. It waits at most the stall time for a silent host: that host is fenced, and
// its old datastore disqualifies it as a candidate. It does not wait for a dead one. It also waits
// at most the stall time for an unhealthy voter, because an open operation would keep the owner
// from removing that.
func (m *motion) cleanUp() (*Act, []Refusal) {
	const step = "clean-up"
	if act := m.settled(m.op.Out, step); act != nil {
		return act, nil
	}
	stall := m.inputs.Policy.StallTime.Std()
	if m.serverOf(m.op.Out) == nil && m.op.Change() != RemoveDead && m.since(m.op.began(step)) < stall {
		return m.wait(step, m.op.Out+" cannot be cleaned up yet: "+m.untold(m.op.Out)), nil
	}
	m.op.at("record", m.inputs.Now)
	held := m.checkVotersExcept("")
	switch {
	case len(held) == 0:
		return m.finish(Completed, "the voters are as planned and healthy")
	case m.since(m.op.began("record")) < stall:
		return nil, held
	}
	return m.finish(Completed, "the voters are as planned; "+held[0].String())
}

// settled stops and fences the etcd of a host that lost its member, moves its datastore aside, and
// withdraws a requested removal. It returns nil if nothing is left to do, or the agent does not
// answer.
func (m *motion) settled(host, step string) *Act {
	s := m.serverOf(host)
	if s != nil && !s.AtRest() {
		return m.do(Retire, step, host, "", "it has no vote now, so its etcd stops and its datastore is moved aside")
	}
	if m.requested(host) != nil {
		return m.do(WithdrawRemoval, step, host, "", "the removal is done")
	}
	return nil
}
