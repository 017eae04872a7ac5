package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// LeaveTime is how long clients have to leave a voter before its removal continues without them.
// The hosts' datastore endpoints look every second and give open requests ten seconds more. A
// frozen host must not delay the removal.
const LeaveTime = 15 * time.Second

// hostsUsingOutgoing returns the hosts whose endpoints still send clients to the outgoing member, and those whose
// agents do not answer. It returns nil if no host that answers has an endpoint, because then there
// are none.
func (m *stateMachine) hostsUsingOutgoing() []string {
	if !slices.ContainsFunc(m.inputs.View.Hosts, func(h Host) bool { return h.Reachable && h.Facts.Endpoint != nil }) {
		return nil
	}
	return m.inputs.View.hostsThat(func(h Host) bool {
		if !h.Reachable {
			return h.Name != m.op.Out
		}
		return h.sendsClientsTo(m.op.OutMember)
	})
}

// sendsClientsTo reports whether the host's endpoint still sends clients to a member.
func (h Host) sendsClientsTo(member string) bool {
	return h.Facts.Endpoint != nil && slices.Contains(h.Facts.Endpoint.On, member)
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
	if m.op.Change() == RemoveDead {
		return m.op.By + " says that it is dead"
	}
	return "its vote is no longer needed"
}
