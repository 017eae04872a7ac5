package membership

import (
	"time"

	"suffrage/fitness"
)

// An order has a deadline, after which its agent changes nothing more. The controller waits a little
// longer before it concludes that the order had no effect, because the host's report may be some seconds old.
const (
	// orderTime is the time until an ordinary order's deadline. It is a little shorter than callTime.
	orderTime = 25 * time.Second
	// joinOrderTime is for the start of a server that joins by itself. The host first fetches K3s's
	// settings from each voter and stops K3s's agent, which is slow on slow links. Older agents know no
	// deadline, and give up after the same time.
	joinOrderTime = 2 * time.Minute
	// joinCallTime is callTime for such a start.
	joinCallTime = joinOrderTime + callTime
)

// OrderDeadline returns the deadline of an order that is decided on these inputs, by the controller's clock.
func (in Inputs) OrderDeadline(v Verb) time.Time {
	if v == StartMember && in.Policy.Distro().JoinsItself {
		return in.Now.Add(joinOrderTime)
	}
	return in.Now.Add(orderTime)
}

// isStartUnderWay reports whether the incoming host was still working on its order to start when the
// controller stopped waiting for the answer.
func (m *stateMachine) isStartUnderWay() bool {
	unanswered := m.lastActFailed(StartMember, m.op.In) && m.inputs.Failed.Unknown
	return m.wasSelfJoinOrdered() && unanswered && m.since(m.op.stepBegan("join")) < joinOrderTime
}

// mayStillStart reports whether the incoming host may still start a server that joins by itself, although
// it shows no sign of that. Once it shows one, it gets an order to retire, which follows the start.
func (m *stateMachine) mayStillStart() bool {
	s := m.serverOf(m.op.In)
	newestOrder := m.op.Called.Before(m.op.stepEnded("join"))
	return m.wasSelfJoinOrdered() && newestOrder && s != nil && s.AtRest() && m.inputs.Now.Sub(m.op.Called) < joinCallTime
}

// haveStartsExpired reports whether every order to start the incoming host's server has expired. So an undo
// also ends if that host cannot read the Lease, and refuses the order that would cancel them.
func (m *stateMachine) haveStartsExpired(s *fitness.ServerFacts) bool {
	return s.ChecksOrders && m.since(m.op.stepEnded("join")) > joinCallTime
}
