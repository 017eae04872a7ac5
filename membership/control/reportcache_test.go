package control

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
)

// All times in a report's facts are corrected from the host's clock to the controller's.
// Unknown times stay unknown.
func TestFactsAreShifted(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	host, hour := at.Add(-2*time.Hour), time.Hour.Microseconds() // its clock is two hours behind
	g := &Gatherer{reports: map[string]*reportCache{}}
	g.cacheReport(pullResult{host: Roster{Name: "h1"}, received: at, report: fitness.Report{Host: "h1", Instance: "i", Now: host.UnixMicro(), Facts: fitness.Facts{
		Paths:          []fitness.Path{{Peer: "h2", Kind: "relayed", Since: host.UnixMicro() - hour, Before: "direct"}, {Peer: "h3", Kind: "direct"}},
		OverlayExpires: host.UnixMicro() + hour, CertificateExpires: host.UnixMicro() + hour,
		Member: &fitness.MemberFacts{Started: host.UnixMicro() - 3*hour},
	}}})
	now := at.UnixMicro()
	want := fitness.Facts{
		Paths:          []fitness.Path{{Peer: "h2", Kind: "relayed", Since: now - hour, Before: "direct"}, {Peer: "h3", Kind: "direct"}},
		OverlayExpires: now + hour, CertificateExpires: now + hour,
		Member: &fitness.MemberFacts{Started: now - 3*hour},
	}
	if diff := cmp.Diff(want, g.reports["h1"].report.Facts); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// A fresh pull by a command has no gap after a slow answer. The controller's cache must agree, or it refuses what the preview accepts.
func TestSlowAnswerIsNoSilence(t *testing.T) {
	const period = 100 * time.Millisecond
	// The agent's clock stands still during a pause.
	type pull struct{ took, pause time.Duration }
	for _, tt := range []struct {
		why   string
		pulls []pull
		whole bool
	}{
		{"quick answers", []pull{{}, {}, {}}, true},
		{"the first answer is slow", []pull{{took: 3 * time.Second}, {}, {}}, true},
		{"a later answer is slow", []pull{{}, {took: 3 * time.Second}, {}}, true},
		{"the newest answer is slow", []pull{{}, {}, {took: 3 * time.Second}}, true},
		{"the host was paused", []pull{{}, {pause: 3 * time.Second}, {}}, false},
	} {
		g := &Gatherer{reports: map[string]*reportCache{}}
		at, paused, seq := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), time.Duration(0), uint64(0)
		for _, p := range tt.pulls {
			s := fitness.Series{Signal: fitness.WALFsync}
			for range fitness.WindowSize {
				at, seq = at.Add(period), seq+1
				s.Samples = append(s.Samples, fitness.Sample{Seq: seq, At: at.UnixMicro(), Value: 0.001, State: fitness.Measured})
			}
			paused += p.pause
			report := fitness.Report{Instance: "i", Now: at.UnixMicro(), Last: seq, Series: []fitness.Series{s}}
			g.cacheReport(pullResult{host: Roster{Name: "h1"}, report: report, received: at.Add(paused + p.took), took: p.took})
		}
		c := fitness.Context{Now: g.reports["h1"].received, Period: period, Limit: fitness.DefaultLimits().For(fitness.WALFsync, 0)}
		if r := fitness.Read(g.Series("h1")[0], c); r.Whole() != tt.whole {
			t.Errorf("%s: %s for %d evaluations", tt.why, r.Band, r.Held)
		}
	}
}
