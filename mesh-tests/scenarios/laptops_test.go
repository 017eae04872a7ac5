package scenarios

import (
	"context"
	"os"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/traces/series"
)

// Three laptops on Wi-Fi and LTE vote, and three wired hosts stand by. The owner reads the
// prediction in dry-run and switches to active. Then all three votes move. The controllers
// and the owner's commands run on the laptops, so they suffer from the links too.
func TestLaptops(t *testing.T) {
	part.In(part.MeshMeasuring)
	laptops, wired := []string{"h1", "h2", "h3"}, []string{"h4", "h5", "h6"}
	p := lab.Plan{Hosts: 6, Voters: 3, Controllers: laptops[:2], Period: 2 * lab.Period, Mode: membership.DryRun, Uplinks: map[string][]time.Duration{}}
	p.StallTime = fitness.Duration(40 * time.Second) // each step takes 5 to 10 s on these links
	for i, link := range []string{"wifi-far", "wifi-far", "lte"} {
		rtts, err := series.RTT(os.Getenv("SUFFRAGE_TRACES"), link)
		if err != nil {
			t.Fatal(err)
		}
		start := len(rtts) * (i + 1) / 4
		p.Uplinks[laptops[i]] = slices.Concat(rtts[start:], rtts[:start])
	}
	f := begin(t, p)
	before := f.writeTimes(laptops)
	var predicted *membership.Destination
	f.wait("the wired hosts are the best voters", func() bool {
		d, err := f.Decision(t.Context())
		predicted = d.Destination
		return err == nil && d.Plan != nil && predicted != nil && slices.Equal(predicted.Voters, wired)
	})
	t.Log(predicted)

	f.eventually(f.seat, "mode", "active", "--yes")
	f.fault("all voters are on Wi-Fi or LTE", nil)
	began := time.Now()
	f.waitSwaps(len(laptops), laptops)
	t.Logf("the swaps: predicted %v, took %v", predicted.Takes, time.Since(began).Round(time.Second))
	f.well(wired...)
	f.logWrites("before", predicted.Before.Write, before)
	f.logWrites("after", predicted.After.Write, f.writeTimes(wired))
	f.same()
}

// writeTimes returns how long writes take, sorted. A client at each voter makes as many, which
// is what a prediction assumes. A write that fails counts with its timeout.
func (f *fleet) writeTimes(voters []string) (took []time.Duration) {
	f.t.Helper()
	const writes = 20
	for _, v := range voters {
		c, err := f.Only(v)
		f.do(err)
		for i := range 1 + writes {
			ctx, cancel := context.WithTimeout(f.t.Context(), lookLimit)
			began := time.Now()
			if _, err := c.Put(ctx, "/mesh/pace", ""); err != nil {
				took = append(took, lookLimit)
			} else if i > 0 { // the first one also connects
				took = append(took, time.Since(began))
			}
			cancel()
		}
		f.do(c.Close())
	}
	slices.Sort(took)
	return took
}

func (f *fleet) logWrites(when string, predicted fitness.Figure, sorted []time.Duration) {
	f.t.Helper()
	at := func(percent int) string { return fitness.Figure(sorted[len(sorted)*percent/100].Seconds()).Text("s") }
	var mean fitness.Figure
	for _, d := range sorted {
		mean += fitness.Figure(d.Seconds() / float64(len(sorted)))
	}
	f.t.Logf("the mean write %s: predicted %s, measured %s (median %s, p90 %s)", when, predicted.Text("s"), mean.Text("s"), at(50), at(90))
}
