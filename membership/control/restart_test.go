package control

import (
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestAgentsRestartIsNoLossOfItsLink(t *testing.T) {
	const every = 3 * time.Second
	at := func(sample int) time.Time { return time.Unix(1_800_000_000, 0).Add(time.Duration(sample) * every) }
	for _, tt := range []struct {
		name     string
		lost     [][2]int // the first and the last sample of each run, among 200
		started  int      // the sample at which the peer's agent started
		wantOver bool
	}{
		{"a restart", [][2]int{{180, 181}}, 181, false},
		{"a slow restart", [][2]int{{180, 185}}, 185, false},
		{"two restarts", [][2]int{{160, 161}, {180, 181}}, 181, false},
		{"losses after the start", [][2]int{{190, 191}}, 181, true},
		{"losses that go on", [][2]int{{194, 199}}, 195, true},
		{"a long absence", [][2]int{{150, 181}}, 181, true},
	} {
		pings := &fitness.Series{Signal: fitness.RTT, Peer: "h2"}
		for i := range 200 {
			pings.Samples = append(pings.Samples, fitness.Sample{Seq: uint64(i + 1), At: at(i).UnixMicro(), Value: 0.001})
		}
		for _, run := range tt.lost {
			for i := run[0]; i <= run[1]; i++ {
				pings.Samples[i].State = fitness.Lost
			}
		}
		g := &Gatherer{reports: map[string]*reportCache{
			"h1": {fresh: true, received: at(199), report: fitness.Report{Period: fitness.Duration(every)},
				series: map[seriesKey]*fitness.Series{{fitness.RTT, "h2"}: pings}},
			"h2": {report: fitness.Report{Facts: fitness.Facts{Started: at(tt.started).UnixMicro()}}},
		}}
		in := membership.Inputs{Now: at(199), Policy: membership.Policy{Limits: fitness.DefaultLimits()}}
		limits := LimitHistory{Present: in.Policy.Limits}
		if r := g.computeReadings(in, []Roster{{Name: "h1"}, {Name: "h2"}}, limits, nil)[0]; (r.Band == fitness.Over) != tt.wantOver {
			t.Errorf("%s: %+v", tt.name, r)
		}
	}
}
