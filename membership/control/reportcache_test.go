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
