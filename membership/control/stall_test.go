package control

import (
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// Every third ping of h1 waits for h2, and so does every third request of one host to its own etcd.
func TestStallsAtEitherEndExplainSlowPings(t *testing.T) {
	const every = 3 * time.Second
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	bursts := func(signal fitness.Signal, peer string) *fitness.Series {
		s := &fitness.Series{Signal: signal, Peer: peer}
		for i := range 200 {
			at := now.Add(time.Duration(i-199) * every).UnixMicro()
			s.Samples = append(s.Samples, fitness.Sample{Seq: uint64(i + 1), At: at, Value: []float64{0.001, 0.001, 0.3}[i%3]})
		}
		return s
	}

	for starved, want := range map[string]fitness.Band{"h1": fitness.Under, "h2": fitness.Under, "h3": fitness.Over} {
		g, hosts := &Gatherer{reports: map[string]*reportCache{}}, []Roster{{Name: "h1"}, {Name: "h2"}, {Name: "h3"}}
		for _, h := range hosts {
			g.reports[h.Name] = &reportCache{fresh: true, received: now, report: fitness.Report{Period: fitness.Duration(every)},
				series: map[seriesKey]*fitness.Series{}}
		}
		g.reports["h1"].series[seriesKey{fitness.RTT, "h2"}] = bursts(fitness.RTT, "h2")
		g.reports[starved].series[seriesKey{fitness.Stall, ""}] = bursts(fitness.Stall, "")

		in := membership.Inputs{Now: now, Policy: membership.Policy{Limits: fitness.DefaultLimits()}}
		if r := g.computeReadings(in, hosts, LimitHistory{Present: in.Policy.Limits}, nil)[0]; r.Signal != fitness.RTT || r.Band != want {
			t.Errorf("%s is starved: got %+v, want a round trip that is %s", starved, r, want)
		}
	}
}
