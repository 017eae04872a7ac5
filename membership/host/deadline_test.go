package host

import (
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

// The deadline passes right after an order has begun. No fence is set or lifted, and no server starts or
// stops. The same order succeeds when it is given again.
func TestDeadlinePassesDuringAnOrder(t *testing.T) {
	fenced := func(t *testing.T) *machine {
		m := newK3sVoter(t)
		give(t, m.server(), order(membership.Fence, 1, "op", "aa"))
		return m
	}
	for _, tt := range []struct {
		host func(*testing.T) *machine
		o    Order
	}{
		{newK3s, order(membership.StartMember, 2, "op", "")},
		{fenced, order(membership.Unfence, 2, "op", "aa")},
		{fenced, order(membership.Retire, 2, "op", "aa")},
		{newK3sVoter, order(membership.Fence, 2, "op", "aa")},
		{newK3sVoter, order(membership.Restart, 2, "op", "aa")},
		{newK3sVoter, Order{Verb: membership.Regrade, Term: 2, Operation: "op", To: fitness.EtcdOnly}},
	} {
		t.Run(string(tt.o.Verb), func(t *testing.T) {
			m := tt.host(t)
			wasFenced, wasRunning, starts := Fenced(m.data) != nil, m.running, m.starts
			s := m.server()
			// The term is the first thing that an order writes, so the order has begun in time.
			passed := false
			s.files.Before = func(string) { passed = true }
			r := s.Order(WithEnvelope(t.Context(), Envelope{Expired: func() bool { return passed }}), tt.o)
			if r.Code != LateOrder {
				t.Errorf("the answer is %+v", r)
			}
			if isFenced := Fenced(m.data) != nil; isFenced != wasFenced || m.running != wasRunning || m.starts != starts {
				t.Errorf("after the deadline: fenced %t, running %t, %d starts", isFenced, m.running, m.starts)
			}
			give(t, s, tt.o)
		})
	}
}

// Stopping K3s's agent takes so long that the deadline passes. The fence stays.
func TestDeadlinePassesWhileK3sAgentStops(t *testing.T) {
	m := newK3s(t)
	ctx := WithEnvelope(t.Context(), Envelope{Expired: func() bool { return !m.agent.running }})
	r := m.server().Order(ctx, m.as(order(membership.StartMember, 1, "op", "")))
	if r.Outcome != Failed || r.Code != LateOrder || Fenced(m.data) == nil || m.running {
		t.Errorf("%+v; fence: %v; running: %t", r, Fenced(m.data), m.running)
	}
}
