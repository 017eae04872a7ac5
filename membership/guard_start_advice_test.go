package membership

import (
	"strings"
	"testing"

	"suffrage/fitness"
)

// Two promoted servers once stayed off after a reboot, and status offered only a reset.
func TestStartComesBeforeAReset(t *testing.T) {
	stopped := &fitness.ServerFacts{Datastore: true}
	problem := func(code string) []fitness.K3sProblem {
		return []fitness.K3sProblem{{Code: code, FailsStart: code != k3sOffCode, Next: "the step for " + code}}
	}
	for want, facts := range map[string]fitness.Facts{
		unlessReset + "on h2: sudo systemctl start k3s; on h3: systemctl status k3s; if": {Server: stopped},
		"the step for k3s-off; on h3: systemctl status k3s; if":                          {Server: stopped, K3sProblems: problem(k3sOffCode)},
		"or mount it; K3s then starts by itself; on h3: systemctl status k3s; if":        {K3sProblems: problem(diskMissingCode)},
		"the step for k3s-reset; if":                                                     {Server: stopped, K3sProblems: problem(k3sResetCode)},
		"on h2, h3: systemctl status k3s; if":                                            {Server: stopped, K3sProblems: problem(crashingCode)},
	} {
		in := Inputs{Policy: Policy{Flavour: K3s}, View: View{Error: "no quorum",
			Members: []Member{{ID: "1", Host: "h1", RaftTerm: 7}, {ID: "2", Host: "h2"}, {ID: "3", Host: "h3"}},
			Hosts:   []Host{{Name: "h2", Reachable: true, Facts: facts}}}}
		before, _, offersReset := strings.Cut(StandingOf(in).Next.Plain(), "cluster reset")
		if !offersReset || !strings.Contains(before, want) {
			t.Errorf("got %q, want %q before the reset", StandingOf(in).Next.Plain(), want)
		}
	}
}
