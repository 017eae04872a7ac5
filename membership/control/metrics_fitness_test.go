package control

import (
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestEachSignalHasAGaugeAndALimit(t *testing.T) {
	in := membership.Inputs{Policy: membership.Policy{Limits: fitness.DefaultLimits()}}
	in.View.Hosts = []membership.Host{{Name: "h1", Reachable: true}}
	want := map[string]float64{"wal_fsync_limit_seconds{host=h1}": in.Policy.Limits.WALFsync.Seconds()}
	for i, s := range fitness.Signals() {
		if s.Pair {
			continue
		}
		in.Readings = append(in.Readings, fitness.Reading{
			Host: "h1", Signal: s.Signal, Count: fitness.WindowSize, Figure: fitness.Figure(i), Limit: in.Policy.Limits.For(s.Signal, 4<<30),
		})
		want[s.Metric+"{host=h1}"] = float64(i)
	}
	wantSeries(t, values(t, page(in, membership.Decision{})), want)
}

func TestMarksHaveAGauge(t *testing.T) {
	yes, no := &membership.Say{Value: true}, &membership.Say{}
	var in membership.Inputs
	in.View.Hosts = []membership.Host{
		{Name: "h1", Mark: membership.Mark{Eligible: yes, Pinned: yes}}, {Name: "h2", Mark: membership.Mark{Eligible: no}}, {Name: "h3"},
	}
	wantSeries(t, values(t, page(in, membership.Decision{Mode: membership.DryRun})), map[string]float64{
		"host_mark{host=h1,mark=eligible}": 1, "host_mark{host=h1,mark=pinned}": 1, "host_mark{host=h1,mark=ineligible}": 0,
		"host_mark{host=h2,mark=ineligible}": 1, "host_mark{host=h2,mark=eligible}": 0,
		"host_mark{host=h3,mark=ineligible}": 0, "host_mark{host=h3,mark=witness}": 0,
	})
	if _, isThere := values(t, page(in, membership.Decision{Mode: membership.UnknownMode}))["host_mark{host=h1,mark=pinned}"]; isThere {
		t.Error("it reports a mark that it could not read")
	}
}
