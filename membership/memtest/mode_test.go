package memtest

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"suffrage/membership"
)

// modeChanges are the ways in which the owner leaves mode active.
var modeChanges = map[string]func(*Sim){
	"dry-run":              func(s *Sim) { s.setMode(membership.DryRun) },
	"lead":                 func(s *Sim) { s.setMode(membership.LeadOnly) },
	"dry-run, then lead":   changeModeTwice(membership.DryRun, membership.LeadOnly),
	"lead, then dry-run":   changeModeTwice(membership.LeadOnly, membership.DryRun),
	"dry-run, then active": changeModeTwice(membership.DryRun, membership.Active),
	"lead, then active":    changeModeTwice(membership.LeadOnly, membership.Active),
}

func changeModeTwice(first, second string) func(*Sim) {
	return func(s *Sim) {
		s.setMode(first)
		s.late = append(s.late, lateCall{s.Now.Add(3 * roundTime), "the owner is back", func() { s.setMode(second) }})
	}
}

// TestEveryChangeOfMode leaves mode active at every point of each kind of operation, and of its undo from each step. The
// controller goes on, ends at that point, or ends two points later. The operation must end and leave a healthy fleet.
// The checker fails a first change outside mode active. An undo meets only dry-run, except in make sim.
func TestEveryChangeOfMode(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	everyKind(t, allKinds(), func(t *testing.T, k cachedKind, turn string) {
		changes := slices.Sorted(maps.Keys(modeChanges))
		if turn != "" && !simulating() {
			changes = []string{"dry-run"}
		}

		points, _ := run(t, k, turn)
		outcomes := map[membership.Outcome]int{}
		for _, change := range changes {
			for i := 1; i <= points; i++ {
				for _, crashAt := range []int{0, i, i + 2} {
					for _, op := range ran(t, k, turn, fault{change, i}, fault{"crash", crashAt}).History {
						outcomes[op.Outcome]++
						wasUntouched := op.InMember == "" && strings.HasPrefix(op.TurnedBack, "the mode became")
						if turn == "" && op.Outcome == membership.Undone && !wasUntouched {
							t.Fatalf("%s at %d, crash at %d: undone with the member %q: %s", change, i, crashAt, op.InMember, op.TurnedBack)
						}
					}
				}
			}
		}
		if turn == "" && len(outcomes) != 2 {
			t.Errorf("the operations ended only %v", outcomes)
		}
		t.Log(outcomes)
	})
}

// An operation that an older controller has begun and held may be weeks old. It waits until the mode is active, and from
// then on no mode holds it.
func TestOperationOfAnOlderControllerKeepsWaiting(t *testing.T) {
	s := newSim(1, 3, 2)
	runRounds := func(n int) {
		for range n {
			s.runRound()
		}
	}
	for i := 0; i < 100 && len(s.Voters()) < 4; i++ {
		s.runRound()
	}
	op := s.Lease.Open
	op.Figures = slices.DeleteFunc(op.Figures, func(d membership.Datum) bool { return d.Name == "goal_ran_active" })

	s.setMode(membership.DryRun)
	if runRounds(60); s.Lease.Open == nil || len(s.Voters()) != 4 || s.Host("h3").Fenced {
		t.Fatalf("it went on in dry-run\n%s", s.Trace(40))
	}

	s.setMode(membership.Active)
	runRounds(1)
	s.setMode(membership.DryRun)
	if runRounds(60); s.History[op.ID].Outcome != membership.Completed {
		t.Fatalf("it did not finish\n%s", s.Trace(40))
	}
}
