package control

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

func wantSeries(t *testing.T, got, want map[string]float64) {
	t.Helper()
	for series, value := range want {
		if v, ok := got["suffrage_"+series]; !ok || v != value {
			t.Errorf("%s is %v (there: %v), want %v", series, v, ok, value)
		}
	}
}

func TestDryRunIsInMetricsAndLog(t *testing.T) {
	d := membership.Decision{Kind: membership.Planned, Mode: membership.DryRun, Plan: &membership.Plan{Out: "h3", In: "h4"},
		Leadership: &membership.Leadership{Move: &membership.LeaderMove{From: "h3", To: "h1"},
			Writes: []membership.WriteTime{{Leader: "h1", Least: 0.07, Most: 0.08}, {Leader: "h3", Least: 0.3, Most: 0.4}}},
		Destination: &membership.Destination{Voters: []string{"h1", "h2", "h4"}, Swaps: []membership.Exchange{{Out: "h3", In: "h4"}}, Takes: fitness.Duration(time.Minute)},
		WithBest: &membership.Destination{Voters: []string{"h1", "h4", "h5"}, Swaps: []membership.Exchange{{Out: "h3", In: "h4"}, {Out: "h2", In: "h5"}},
			Before: membership.WriteCost{Write: 0.3, Degraded: 0.4}, After: membership.WriteCost{Write: 0.002, Degraded: 0.08}},
	}
	r := prepare(t, newTestFleet(period, 3, 2))
	r.loop.last.Store(&State{Decision: d})
	r.loop.Rollout.Store(&rollout.Rollout{State: rollout.Stopped,
		Hosts: []rollout.Host{{State: rollout.HostDone}, {State: rollout.HostWaits}, {State: rollout.HostWaits}}})
	wantSeries(t, values(t, r.reg), map[string]float64{
		`placement{placement=limits}`:                                       1,
		`leader_move_planned{host=h1}`:                                      1,
		`leader_move_planned{host=h3}`:                                      0,
		`leader_write_seconds{bound=most,host=h3}`:                          0.4,
		`destination_swaps{placement=limits}`:                               1,
		`destination_swaps{placement=best}`:                                 2,
		`destination_remaining_seconds{placement=limits}`:                   60,
		`destination_voter{host=h5,placement=best}`:                         1,
		`destination_write_seconds{placement=best,quorum=full,when=after}`:  0.002,
		`destination_write_seconds{placement=best,quorum=bare,when=before}`: 0.4,
		`rollout{state=stopped}`:                                            1,
		`rollout_hosts{state=waiting}`:                                      2,
	})

	want := []string{d.Destination.String(), d.WithBest.String(), "from=h3 to=h1", "destination changed", "placement=limits"}
	r.loop.LogEvents(membership.Inputs{}, d)
	d.Destination.Takes *= 2 // another figure is no news
	r.loop.LogEvents(membership.Inputs{}, d)
	for _, text := range want {
		if strings.Count(r.logs.String(), text) != 1 {
			t.Errorf("want %q once in:\n%s", text, r.logs)
		}
	}
}

func TestSlowServerIsInMetrics(t *testing.T) {
	view := membership.View{Members: []membership.Member{
		{ID: "a", Name: "h1", Host: "h1", Responding: true, Leader: "a"}, {ID: "c", Name: "h3", Host: "h3", Responding: true, Leader: "a"}}}
	writes := []membership.WriteTime{
		{Leader: "h1", Most: 0.002, Slowest: membership.SlowServer{Host: "h3", Write: 0.2}}, {Leader: "h3", Most: 0.2}}
	r := prepare(t, newTestFleet(period, 3, 2))
	r.loop.last.Store(&State{Inputs: membership.Inputs{View: view},
		Decision: membership.Decision{Leadership: &membership.Leadership{Writes: writes}}})
	wantSeries(t, values(t, r.reg), map[string]float64{`slow_server_write_seconds{host=h1}`: 0, `slow_server_write_seconds{host=h3}`: 0.2})
}

// All three voters miss the limit for their disks, and something else happens to h3.
func TestAlertMetricsIgnoreSharedAndShortTrouble(t *testing.T) {
	for name, c := range map[string]struct {
		slowFor          int
		dead             bool
		unfit, tolerance float64
	}{
		"nothing":     {tolerance: 1},
		"a burst":     {slowFor: fitness.WindowSize, tolerance: 1},
		"a slow link": {slowFor: fitness.Whole, unfit: 1, tolerance: 1},
		"it dies":     {dead: true},
	} {
		t.Run(name, func(t *testing.T) {
			var in membership.Inputs
			d := membership.Decision{Voters: 3, Shared: []fitness.Signal{fitness.WALFsync}}
			for _, h := range []string{"h1", "h2", "h3"} {
				readings := []fitness.Reading{{Signal: fitness.WALFsync, Band: fitness.Over, Held: fitness.Whole}}
				if h == "h3" && c.slowFor > 0 {
					readings = append(readings, fitness.Reading{Signal: fitness.RTT, Peer: "h1", Band: fitness.Over, Held: c.slowFor})
				}
				d.Verdicts = append(d.Verdicts, fitness.Judge(h, readings))
				in.View.Members = append(in.View.Members, membership.Member{ID: h, Host: h, Responding: h != "h3" || !c.dead})
			}
			wantSeries(t, values(t, page(in, d)), map[string]float64{`voter_unfit{host=h1}`: 0, `voter_unfit{host=h3}`: c.unfit,
				`tolerance`: c.tolerance, `verdict{host=h1,verdict=unfit}`: 1, `limit_missed_by_all{signal=wal_fsync}`: 1})
		})
	}
}

// Three servers with 4 GB miss the limit for memory beside a standby that meets it. No operation gave them their votes.
func TestSafeMemoryRaisesNoAlert(t *testing.T) {
	for available, unfit := range map[fitness.Figure]float64{1500 << 20: 0, 200 << 20: 1} {
		in := membership.Inputs{Policy: membership.Policy{Limits: fitness.DefaultLimits()}}
		for _, h := range []string{"h1", "h2", "h3", "h4"} {
			r := fitness.Reading{Host: h, Signal: fitness.Memory, Band: fitness.Under, Held: fitness.Whole, Figure: 3 << 30,
				Limit: in.Policy.Limits.For(fitness.Memory, 4<<30)}
			if h != "h4" {
				r.Band, r.Figure = fitness.Over, available
				in.View.Members = append(in.View.Members, membership.Member{ID: h, Host: h, Responding: true})
			}
			in.Readings = append(in.Readings, r)
			in.View.Hosts = append(in.View.Hosts, membership.Host{Name: h, Reachable: true, Facts: fitness.Facts{MemoryTotal: 4 << 30}})
		}
		wantSeries(t, values(t, page(in, membership.Decide(in))), map[string]float64{`voter_unfit{host=h1}`: unfit, `tolerance`: 1})
	}
}

func TestNarrowMissOfANewDiskRaisesNoAlert(t *testing.T) {
	for _, c := range []struct {
		p99    fitness.Figure
		record *fitness.Record
		want   bool
	}{
		{0.012, &fitness.Record{Windows: 5}, false},
		{0.050, &fitness.Record{Windows: 5}, true},
		{0.012, &fitness.Record{Windows: 24}, true},
		{0.012, nil, true}, // an older agent
	} {
		readings := []fitness.Reading{{Host: "h1", Signal: fitness.WALFsync, Band: fitness.Over, Held: fitness.Whole,
			Figure: c.p99, Limit: fitness.DefaultLimits().For(fitness.WALFsync, 0), Record: c.record}}
		if got := needsAttention(fitness.Judge("h1", readings), nil, readings); got != c.want {
			t.Errorf("p99 %v, record %+v: %v, want %v", c.p99, c.record, got, c.want)
		}
	}
}
