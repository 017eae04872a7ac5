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
	h3.dark = true
	s.submitRequest(membership.Request{Dead: "h3", Member: h3.Data})
	s.runUntil(t, "it is removed", func() bool { return len(s.Members) == 2 && s.Lease.Open == nil })
	s.submitRequest(membership.Request{Target: 3})
	h3.dark = false
	s.maybeRepair(h3, 1)
	began := s.Now
	s.runUntil(t, "it is at rest", h3.isAtRest)
	if took := s.Now.Sub(began); took > time.Minute || len(s.Members) != 2 {
		t.Errorf("after %s, with members %v", took, s.Members)
	}
	s.runUntil(t, "it votes", func() bool { return len(s.Voters()) == 3 && s.whyUnhealthy() == "" })
}

// After a swap the owner deletes a server's Node, or resets the cluster to one member. Suffrage leaves the other
// servers alone, so K3s's own steps bring them back.
func TestServersRemovedByOwnerJoinAgain(t *testing.T) {
	for name, hosts := range map[string][]string{"kubectl delete node": {"h2"}, "cluster reset": {"h2", "h4"}} {
		t.Run(name, func(t *testing.T) {
			s := newSim(1, 3, 1)
			s.useK3s()
			defer func() {
				if r := recover(); r != nil {
					t.Fatalf("%v\n%s", r, s.Trace(60))
				}
			}()
			s.runUntil(t, "h4 has the vote of h3", func() bool { return len(s.History) == 1 && s.Lease.Open == nil })

			owner := &Caller{Name: "owner", Foreign: true, ViewAt: s.justAfterNow()}
			for _, name := range hosts {
				if err := s.removeMember(s.Host(name).Data, owner); err != nil {
					t.Fatal(err)
				}
				s.Host(name).Running, s.Host(name).Broken = false, true // the owner keeps it stopped
			}

			later := s.Now.Add(10 * time.Minute)
			s.runUntil(t, "ten minutes have passed", func() bool { return s.Now.After(later) })
			if d, _ := s.lastDecision(); len(d.K3sProblems) != len(hosts) || len(s.History) != 1 {
				t.Fatalf("%d operations, and the problems %v", len(s.History), d.K3sProblems)
			}

			for _, name := range hosts {
				h := s.Host(name)
				h.Aside, h.Data, h.Broken = append(h.Aside, h.Data), "", false
				s.startServer(h)
			}
			s.runUntil(t, "all three vote", func() bool { return s.whyUnhealthy() == "" })
			if len(s.History) != 1 {
				t.Errorf("Suffrage has interfered: %v", s.History)
			}
		})
	}
}

// runUntil runs rounds until a condition holds, and fails if it never does.
func (s *Sim) runUntil(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for range 900 {
		if s.runRound(); holds() {
			return
		}
	}
	t.Fatalf("not yet: %s: %v\n%s", what, s.countOutcomes(), s.Trace(60))
}
