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
		if got := g.withReportedTimeout(g.Policy.Limits, v).ElectionTimeout; got != tt.want {
			t.Errorf("%+v: %v", tt, got)
		}
	}
}

func TestMemoryLimitFollowsTheQuota(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		name              string
		set, h1, h2, want int64
	}{
		{"no quota is reported", 2 * gib, 0, 0, 2 * gib},
		{"a larger quota", 2 * gib, 8 * gib, 8 * gib, 8 * gib},
		{"a smaller quota", 2 * gib, gib, gib, gib},
		{"quotas that differ", 2 * gib, 8 * gib, 4 * gib, 4 * gib},
		{"a silent voter", 2 * gib, 0, 8 * gib, 8 * gib},
		{"the owner's limit", 3 * gib, 8 * gib, 8 * gib, 3 * gib},
	} {
		in := membership.Inputs{Policy: membership.Policy{Limits: fitness.DefaultLimits()},
			View: membership.View{Members: []membership.Member{{ID: "1", Host: "h1", Quota: c.h1}, {ID: "2", Host: "h2", Quota: c.h2}}}}
		in.Policy.Limits.StorageQuota = c.set
		g := &Gatherer{reports: map[string]*reportCache{"h1": {}}}
		g.reports["h1"].series = map[seriesKey]*fitness.Series{{fitness.Memory, ""}: {Signal: fitness.Memory}}
		limits := g.limitsForReadings(LimitHistory{Present: in.Policy.Limits}, in.View)
		if got := g.computeReadings(in, []Roster{{Name: "h1"}}, limits, nil)[0].Limit.Voter; got != fitness.Figure(c.want) {
			t.Errorf("%s: the limit is %s, want %s", c.name, got.Text("B"), fitness.Figure(c.want).Text("B"))
		}
	}
}
