package fleet

import (
	"testing"

	"suffrage/membership"
)

func TestNoDatastoreIsDiscardedBesideAnotherCluster(t *testing.T) {
	round := []membership.HostProblem{{Code: "member-missing"}, {Code: "k3s-crashing"}}
	l := State{Decision: membership.Decision{K3sProblems: round}}
	if l.protectOtherCluster(); len(l.Decision.K3sProblems) != 2 {
		t.Errorf("with one cluster: %v", l.Decision.K3sProblems)
	}
	l.OtherCluster = &OtherCluster{Newer: true}
	l.protectOtherCluster()
	if got := l.Decision.K3sProblems; len(got) != 1 || got[0].Code != "k3s-crashing" || round[0].Code != "member-missing" {
		t.Errorf("with two clusters: %v, and the round has %v", got, round)
	}
}
