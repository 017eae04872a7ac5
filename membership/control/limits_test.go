package control

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// In each fleet h3 has had its figure for ten windows. Then the owner changes the limits, and a new controller leads.
func TestChangedLimitMovesNoVoteAtOnce(t *testing.T) {
	const gib = 1 << 30
	fsync := func(limit time.Duration) fitness.Limits {
		l := fitness.DefaultLimits()
		l.WALFsync = fitness.Duration(limit * time.Millisecond)
		return l
	}
	memory := func(limit int64) fitness.Limits {
		l := fitness.DefaultLimits()
		l.StorageQuota = limit
		return l
	}
	type figures = map[fitness.Signal]float64
	slowDisk, littleMemory := figures{fitness.WALFsync: 0.05}, figures{fitness.Memory: 1.5 * gib}
	for _, tt := range []struct {
		why     string
		flavour string
		h3      figures
		limits  []fitness.Limits // the last one is the present
		before  string           // how the plan begins until the host has missed the limit for long enough
		after   string
	}{
		{"a lower limit", "", slowDisk, []fitness.Limits{fsync(100), fsync(10)}, "", "h3>"},
		{"two changes in a row", "", slowDisk, []fitness.Limits{fsync(100), fsync(10), fsync(12)}, "", "h3>"},
		{"it has missed the former limit too", "", slowDisk, []fitness.Limits{fsync(20), fsync(10)}, "h3>", "h3>"},
		{"another signal's limit", "", slowDisk, []fitness.Limits{memory(gib), fsync(10)}, "h3>", "h3>"},
		{"a higher limit", "", slowDisk, []fitness.Limits{fsync(10), fsync(100)}, "", ""},
		{"more memory", "", littleMemory, []fitness.Limits{memory(gib), memory(3 * gib)}, "", "h3>"},
		{"back to the default memory", "", littleMemory, []fitness.Limits{memory(gib), memory(2 * gib)}, "", "h3>"},
		{"a step down", membership.K3s, littleMemory, []fitness.Limits{memory(gib), memory(3 * gib)}, "", "h3 etcd-only"},
		{"a step down, where the default was missed but safe", membership.K3s, littleMemory,
			[]fitness.Limits{memory(2 * gib), memory(1.75 * gib)}, "", "h3 etcd-only"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := recordedFleet(1)
			f.figures = map[string]figures{"h3": tt.h3}
			f.book.clusterID, f.book.voters, f.book.since = "c1", "[h1 h2 h3]", f.start
			history := LimitHistory{Present: tt.limits[len(tt.limits)-1]}
			for _, l := range tt.limits[:len(tt.limits)-1] {
				history.Former = append(history.Former, FormerLimits{l, time.Now()})
			}
			g := f.gatherer()
			g.Limits = func() LimitHistory { return history }
			g.Policy.Flavour, g.Policy.RegradeHeadroom = tt.flavour, 2*gib

			for round := 1; round <= fitness.Whole; round++ {
				in, want := gather(t, g), tt.before
				if round == fitness.Whole {
					want = tt.after
				}
				for i := range in.View.Hosts[:3] {
					if tt.flavour == membership.K3s {
						in.View.Hosts[i].Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Grade: fitness.Full}
					}
				}
				d, got := membership.Decide(in), ""
				if p := d.Plan; p != nil && p.Regrade != "" {
					got = p.Regrade + " " + string(p.To)
				} else if p != nil {
					got = p.Out + ">" + p.In
				}
				if !strings.HasPrefix(got, want) || (got == "") != (want == "") {
					t.Errorf("%s: after %d samples the plan is %q, want %q: %s", tt.why, round, got, want, d.Key())
					return
				}
			}
		})
	}
}
