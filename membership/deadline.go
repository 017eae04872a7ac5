package membership

import (
	"time"

	"suffrage/fitness"
)

// An order has a deadline, after which its agent changes nothing more. The controller waits a little
// longer before it concludes that the order had no effect, because the host's report may be some seconds old.
const (
	// orderTime belongs to callTime.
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

// startUnderWay reports whether the incoming host was still working on its order to start when the
// controller stopped waiting for the answer.
func (m *motion) startUnderWay() bool {
	unanswered := m.failed(StartMember, m.op.In) && m.inputs.Failed.Unknown
	return m.started() && unanswered && m.since(m.op.began("join")) < joinOrderTime
}

// startMayCome reports whether the incoming host may still start a server that joins by itself, although
// it shows no sign of that. Once it shows one, it gets an order to retire, which follows the start.
func (m *motion) startMayCome() bool {
	s := m.serverOf(m.op.In)
	newestOrder := m.op.Called.Before(m.op.left("join"))
	return m.started() && newestOrder && s != nil && s.AtRest() && m.inputs.Now.Sub(m.op.Called) < joinCallTime
}

// startsExpired reports whether every order to start the incoming host's server has expired. So an undo also ends
// if that host cannot read the Lease, and refuses the order that would cancel them.
func (m *motion) startsExpired(s *fitness.ServerFacts) bool {
	return s.ChecksOrders && m.since(m.op.left("join")) > joinCallTime
}
