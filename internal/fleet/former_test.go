package fleet

import (
	"slices"
	"testing"
	"time"

	"suffrage/membership"
)

func TestFormerServers(t *testing.T) {
	for _, tt := range []struct {
		why    string
		change func(*State)
		want   []string
	}{
		{"after the last swap", func(*State) {}, []string{"h3"}},
		{"more swaps follow", func(l *State) { l.Decision.Destination = &membership.Destination{} }, nil},
		{"the swap was undone", func(l *State) { l.Inputs.Operations[0].Outcome = membership.Undone }, nil},
		{"the owner keeps the host", func(l *State) { l.Inputs.Now = l.Inputs.Now.Add(formerServerTime) }, nil},
		{"the host is off", func(l *State) { l.Inputs.View.Hosts[0].Node.Ready.Status = "Unknown" }, nil},
		{"it votes again", func(l *State) { l.Inputs.View.Members[0].Host = "h3" }, nil},
	} {
		now := time.Now()
		l := State{Inputs: membership.Inputs{Now: now,
			Operations: []membership.Operation{{Out: "h3", In: "h4", Outcome: membership.Completed, Ended: now}},
			View: membership.View{Members: []membership.Member{{ID: "4", Host: "h4"}},
				Hosts: []membership.Host{{Name: "h3", Node: &membership.Node{Ready: &membership.Condition{Status: "True"}}}}}}}
		tt.change(&l)
		if hosts := l.formerServers(); !slices.Equal(hosts, tt.want) {
			t.Errorf("%s: %q, want %q", tt.why, hosts, tt.want)
		}
	}
}
