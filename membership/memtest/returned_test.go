package memtest

import (
	"testing"
	"time"

	"suffrage/membership"
)

// A dead server of K3s is removed and comes back as it was. It is brought to rest before
// its next start, which would make it a member again, and can get a vote.
func TestReturned(t *testing.T) {
	s := newSim(1, 3, 0)
	s.useK3s()
	h3 := s.Host("h3")
	h3.Bad = false
	defer func() {
		if r := recover(); r != nil {
			t.Fatalf("%v\n%s", r, s.Trace(60))
		}
	}()
	s.noteFault(h3, "its board is burnt")
	s.powerOff(h3)
	until := func(what string, is func() bool) {
		t.Helper()
		for range 900 {
			if s.runRound(); is() {
				return
			}
		}
		t.Fatalf("not yet: %s: %v\n%s", what, s.countOutcomes(), s.Trace(60))
	}
	h3.dark = true
	s.submitRequest(membership.Request{Dead: "h3", Member: h3.Data})
	until("it is removed", func() bool { return len(s.Members) == 2 && s.Lease.Open == nil })
	s.submitRequest(membership.Request{Target: 3})
	h3.dark = false
	s.maybeRepair(h3, 1)
	began := s.Now
	until("it is at rest", h3.isAtRest)
	if took := s.Now.Sub(began); took > time.Minute || len(s.Members) != 2 {
		t.Errorf("after %s, with members %v", took, s.Members)
	}
	until("it votes", func() bool { return len(s.Voters()) == 3 && s.whyUnhealthy() == "" })
}
