package control

import (
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// A K3s voter without etcd-arg has the configured election timeout, which may be the shortest.
func TestElectionTimeoutOfK3s(t *testing.T) {
	const s = fitness.Duration(time.Second)
	for _, tt := range []struct{ h1, h2, want fitness.Duration }{{0, 0, 5 * s}, {s, 0, s}, {8 * s, 0, 5 * s}, {8 * s, 9 * s, 8 * s}} {
		g := &Gatherer{Policy: membership.Policy{Flavour: membership.K3s, Limits: fitness.Limits{ElectionTimeout: 5 * s}}, reports: map[string]*reportCache{}}
		var v membership.View
		for host, e := range map[string]fitness.Duration{"h1": tt.h1, "h2": tt.h2} {
			v.Members = append(v.Members, membership.Member{ID: host, Host: host})
			g.reports[host] = &reportCache{report: fitness.Report{Facts: fitness.Facts{Member: &fitness.MemberFacts{ElectionTimeout: e}}}}
		}
		if got := g.effectivePolicy(v).Limits.ElectionTimeout; got != tt.want {
			t.Errorf("%+v: %v", tt, got)
		}
	}
}
