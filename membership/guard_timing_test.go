package membership

import (
	"slices"
	"testing"
)

func TestNoOperationWhileTheCAIsReplaced(t *testing.T) {
	for _, c := range []struct {
		why     string
		voters  int
		change  ChangeKind
		refused bool
	}{
		{"a swap", 3, Swap, true},
		{"more voters", 3, Grow, true},
		{"fewer voters", 5, Shrink, true},
		{"a step down", 3, StepDown, true},
		{"a step up", 3, StepUp, true},
		{"the removal of a dead voter", 3, RemoveDead, false},
		{"the replacement of a dead voter", 2, Grow, false},
		{"the replacement of one of five", 4, Grow, false},
		{"the restart that the new CA needs", 3, GoDown, false},
	} {
		for _, replacing := range []bool{false, true} {
			in := newFleet(c.voters, 2).inputs()
			in.ReplacingCA = replacing
			refusals := assess(in).checkGuardTable(fleetGuards, change{kind: c.change}, planning)
			got := slices.ContainsFunc(refusals, func(r Refusal) bool { return r.Code == ReplacingCA })
			if got != (replacing && c.refused) {
				t.Errorf("%s, replacing %t: %v", c.why, replacing, refusals)
			}
		}
	}
}
