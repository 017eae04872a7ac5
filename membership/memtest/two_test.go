package memtest

import (
	"testing"
	"time"

	"suffrage/membership"
)

// Two voters stop when either is lost, so a fleet passes through two and does not stay there.
func TestNoRestAtTwo(t *testing.T) {
	s := newSim(1, 3, 2)
	s.Leader = "m-h3" // the worst, so leadership moves too
	for _, n := range []int{1, 3} {
		s.submitRequest(membership.Request{Target: n})
		atTwo, began := time.Duration(0), s.Now
		for len(s.Voters()) != n || s.Lease.Open != nil {
			if s.runRound(); len(s.Voters()) == 2 {
				atTwo += roundTime
			}
			if s.Now.Sub(began) > time.Hour {
				t.Fatalf("%d voters instead of %d after an hour\n%s", len(s.Voters()), n, s.Trace(60))
			}
		}
		if atTwo > time.Minute {
			t.Errorf("on the way to %d there were two voters for %s\n%s", n, atTwo, s.Trace(60))
		}
	}
}
