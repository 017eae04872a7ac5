package control

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
)

// obedientFleet has agents that ping only the hosts that a controller has named.
type obedientFleet struct {
	*testFleet
	chosen sync.Map
}

func (f *obedientFleet) PullPeers(ctx context.Context, host string, after uint64, peers []string) (fitness.Report, error) {
	f.chosen.Store(host, peers)
	return f.Pull(ctx, host, after)
}

func (f *obedientFleet) Pull(ctx context.Context, host string, after uint64) (fitness.Report, error) {
	r, err := f.testFleet.Pull(ctx, host, after)
	if peers, isTold := f.chosen.Load(host); isTold && peers.([]string) != nil {
		r.Series = slices.DeleteFunc(r.Series, func(s fitness.Series) bool { return s.Peer != "" && !slices.Contains(peers.([]string), s.Peer) })
	}
	return r, err
}

func TestPairsGrowWithTheHosts(t *testing.T) {
	for _, c := range []struct {
		standbys int
		leads    bool
		paired   int
	}{{8, true, 8}, {9, true, 5}, {47, true, 5}, {9, false, 9}} {
		synctest.Test(t, func(t *testing.T) {
			f := &obedientFleet{testFleet: recordedFleet(c.standbys)}
			g := f.gatherer()
			g.Agents, g.leads = f, c.leads
			for _, voters := range [][]string{{"h1", "h2", "h3"}, {"h1", "h2", "h9"}} {
				f.voters = voters
				for range 2 {
					time.Sleep(window)
					gather(t, g)
					gather(t, g)
				}
				in := gather(t, g)

				if got := len(in.Readings) - len(in.VoterReadings()); got != c.paired*(c.paired-1) {
					t.Errorf("%+v with the voters %v: %d readings between standbys", c, voters, got)
				}
				withVoter := 0
				for _, r := range in.VoterReadings() {
					if r.Signal == fitness.RTT && r.Record != nil {
						withVoter++
					}
				}
				if want := 3*2 + 2*3*c.standbys; withVoter != want {
					t.Errorf("%+v with the voters %v: %d round trips with a voter, want %d", c, voters, withVoter, want)
				}
			}
		})
	}
}

func TestClocksOfStandbysAreNotCompared(t *testing.T) {
	g := Gatherer{voters: map[string]string{"h1": "id"}}
	if g.needsSeries("h4", seriesKey{fitness.Clock, "h5"}) || !g.needsSeries("h4", seriesKey{fitness.Clock, "h1"}) {
		t.Error("a clock has to be compared with those of the voters only")
	}
}
