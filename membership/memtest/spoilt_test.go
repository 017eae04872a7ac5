package memtest

import (
	"slices"
	"testing"

	"suffrage/membership"
)

// Whatever disqualifies a candidate stops the swap until the old voter is asked to go, at
// whichever step it happens. The checker looks at each removal that is asked for; here the
// swap also has to end, with the old voter where it was.
func TestEveryStepWithASpoiltNewcomer(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	for _, step := range []string{"snapshot", "join", "promote", "soak", "remove"} {
		for _, what := range spoils {
			t.Run(step+" "+what, func(t *testing.T) {
				s := newSim(1, 3, 2)
				defer func() {
					if r := recover(); r != nil {
						t.Fatalf("%v\n%s", r, s.Trace(60))
					}
				}()
				var newcomer *Host
				asked := false
				for range 2000 {
					s.runRound()
					op := s.Lease.Open
					if newcomer == nil && op != nil && slices.ContainsFunc(op.Steps, func(r membership.StepRecord) bool { return r.Name == step }) {
						newcomer, asked = s.Host(op.In), !op.Asked.IsZero()
						s.spoil(newcomer, what)
					}
					if newcomer != nil && len(s.History) > 0 {
						break
					}
				}
				if len(s.History) == 0 {
					t.Fatalf("the swap does not end: %v\n%s", s.Lease.Open, s.Trace(60))
				}
				for _, op := range s.History {
					if want := what == "clock"; !asked && (op.Outcome == membership.Completed) != want {
						t.Errorf("the swap is %s\n%s", op.Outcome, s.Trace(60))
					}
				}
				if n := len(s.Voters()); n != 3 {
					t.Errorf("%d voters", n)
				}
			})
		}
	}
}
