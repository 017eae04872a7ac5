package membership

import (
	"slices"
	"testing"
)

func TestRolloutKeepsAServerThatWouldNotStart(t *testing.T) {
	for _, c := range []struct {
		work    Work
		problem string
		refused bool
	}{
		{RebootHost, "token-wrong", true},
		{RestartEtcd, "k3s-unprepared", true},
		{RunProgram, "token-wrong", true},
		{RunProgram, "k3s-crashing", false},
		{Defragment, "token-wrong", false},
	} {
		f := newFleet(3, 0)
		for _, line := range []string{"grades", "mode active", "k3s-problem h2 " + c.problem} {
			if err := f.apply(line); err != nil {
				t.Fatal(err)
			}
		}
		in := f.inputs()
		r := NewRollout(in, Rollout{Work: c.work, By: "anna"})

		// The controller asks this again after the drain, just before its order.
		refused := slices.ContainsFunc(r.Refusals(in, "h2"), func(r Refusal) bool { return r.Code == StartWouldFail })
		if step := r.Next(in, Ran{}); refused != c.refused || (step.Do == MoveStop) != c.refused {
			t.Errorf("%s with %s: refused %t, next step %+v", c.work, c.problem, refused, step)
		}
	}
}
