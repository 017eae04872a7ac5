package event

import (
	"slices"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

func TestK3sProblemOfAHostInChangeIsUndecided(t *testing.T) {
	for name, change := range map[string]func(*membership.Inputs){
		"its agent is silent": func(in *membership.Inputs) { in.View.Hosts[3].Reachable = false },
		"maintenance":         func(in *membership.Inputs) { in.Downtime = &membership.Downtime{Host: "h4", Until: minute(10)} },
		"an operation":        func(in *membership.Inputs) { in.Open = &membership.Operation{In: "h4"} },
	} {
		r := healthyRound()
		r.Inputs.View.Hosts[3].Facts.K3sProblems = []fitness.K3sProblem{{Code: distro.K3sCrashing, FailsStart: true}}
		id := ID{K3sCrashes, "h4"}
		if !r.Findings().Shows(id) {
			t.Fatal("the crashes of a K3s agent are no problem")
		}

		change(&r.Inputs)
		if f := r.Findings(); f.Shows(id) || f.RulesOut(id) {
			t.Errorf("%s: got %v", name, f.Problems)
		}
	}
}

func TestFailedStartCoversItsRefusal(t *testing.T) {
	r := healthyRound()
	r.Inputs.View.Hosts[2].Facts.K3sProblems = []fitness.K3sProblem{{Code: distro.TokenWrong, FailsStart: true}}
	r.Decision.Refusals = []membership.Refusal{{Code: membership.StartWouldFail, Kind: membership.Owner, Subject: "h3"}}

	got := r.Findings().Problems
	if len(got) != 2 || got[0].Kind != OwnerNeeded || !slices.Contains(got[0].CoveredBy, got[1].ID) {
		t.Errorf("got %v", got)
	}
}
