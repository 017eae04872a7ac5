package control

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
	"suffrage/membership"
)

// recordedFleet has three voters, and a record of ten windows.
func recordedFleet(standbys int) *testFleet {
	f := newTestFleet(period, 3, standbys)
	f.recorded = true
	time.Sleep(10 * window)
	return f
}

// gather runs a round one period later.
func gather(t *testing.T, g *Gatherer) membership.Inputs {
	t.Helper()
	time.Sleep(period)
	in, err := g.Gather(t.Context())
	if err != nil || in.View.Error != "" {
		t.Fatal(err, in.View.Error)
	}
	return in
}

// wantWindows checks the number of recorded windows of a pair.
func wantWindows(t *testing.T, in membership.Inputs, host, peer string, want int) {
	t.Helper()
	got := 0
	for _, r := range in.Readings {
		if r.Host == host && r.Peer == peer && r.Record != nil {
			got = r.Record.Windows
		}
	}
	if got != want {
		t.Errorf("%s to %s has %d recorded windows, want %d", host, peer, got, want)
	}
}

func TestRecordOutlastsSwapsAndRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := recordedFleet(2)
		stall := func(at time.Time) []fitness.Absence {
			return []fitness.Absence{{From: at, To: at.Add(time.Minute), Cause: fitness.Stalled}}
		}
		f.skew["h4"] = -100 * time.Hour
		f.absences = map[string][]fitness.Absence{"h4": stall(f.start.Add(f.skew["h4"]))}
		g := f.gatherer()
		for i, change := range []func(){
			func() {},
			func() { f.voters = []string{"h1", "h2", "h4"} },
			func() { f.reborn["h4"] = time.Now() },
			func() { g = f.gatherer() },
		} {
			change()
			for range 3 {
				in := gather(t, g)
				wantWindows(t, in, "h4", "h5", 10+i)
				wantWindows(t, in, "h3", "h5", 10+i)
				if diff := cmp.Diff(stall(f.start), in.View.Hosts[3].Absences); diff != "" {
					t.Errorf("change %d: absences -want +got:\n%s", i, diff)
				}
				if n := len(in.Readings) - len(in.VoterReadings()); n != 2 {
					t.Errorf("change %d: %d readings between standbys, want 2", i, n)
				}
			}
			time.Sleep(window)
			gather(t, g)
		}
	})
}
