package event

import (
	"testing"

	"suffrage/membership"
)

func TestActiveFleetIsAskedAboutMachines(t *testing.T) {
	id := ID{OwnerNeeded, string(membership.SharedMachine)}
	for name, c := range map[string]struct {
		change   func(*Round)
		told     int
		isSolved bool
	}{
		"active":   {func(*Round) {}, 1, false},
		"dry-run":  {func(r *Round) { r.Inputs.Policy.Mode = membership.DryRun }, 0, true},
		"answered": {func(r *Round) { r.Inputs.Policy.SeparateMachines = true }, 0, true},
		"beside the refusal": {func(r *Round) {
			r.Decision.Refusals = []membership.Refusal{{Code: membership.SharedMachine, Kind: membership.Owner, Subject: "h4", Next: "answer"}}
		}, 1, false},
		"during the upgrade": {func(r *Round) { r.Inputs.View.Hosts[0].Software = "older" }, 0, false},
	} {
		r := healthyRound()
		r.Inputs.Policy.Mode = membership.Active
		for i := range r.Inputs.View.Hosts {
			r.Inputs.View.Hosts[i].Facts.System.Guest = "kvm"
		}
		c.change(&r)

		f, told := r.Findings(), 0
		for _, p := range f.Problems {
			if p.ID == id {
				told++
			}
			if name == "active" && !p.Next.Has(membership.SeparateMachinesCommand.Args...) {
				t.Errorf("%s: the step is %s", name, p.Next)
			}
		}
		if told != c.told || f.RulesOut(id) != c.isSolved {
			t.Errorf("%s: told %d times, solved: %t; want %d and %t", name, told, f.RulesOut(id), c.told, c.isSolved)
		}
	}
}
