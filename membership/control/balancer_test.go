package control

import (
	"context"
	"strings"
	"testing"

	"suffrage/membership"
)

// echoingBook names the remaining servers in place of a load balancer.
type echoingBook struct{ Book }

func (echoingBook) LastBalancer(_ context.Context, _ string, remaining []string) string {
	return strings.Join(remaining, " ")
}

// A former server keeps its static pods, but they have no API server there.
func TestOnlyRemainingServersKeepABalancer(t *testing.T) {
	var in membership.Inputs
	for _, host := range []string{"h1", "h2", "h3", "h4", "former"} {
		in.View.Hosts = append(in.View.Hosts, membership.Host{Name: host, Node: &membership.Node{}})
	}
	in.View.Members = []membership.Member{{ID: "1", Host: "h1"}, {ID: "2", Host: "h2"}, {ID: "3", Host: "h3"}}
	g := &Gatherer{Book: echoingBook{}}
	g.addPods(t.Context(), &in, &membership.Plan{Out: "h3", OutMember: "3", In: "h4"})
	if got := in.View.Hosts[2].Node.LastBalancer; got != "h1 h2 h4" {
		t.Errorf("the remaining servers are %q", got)
	}
}
