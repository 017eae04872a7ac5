package control

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
)

// filteringFleet has agents that leave out peers, and counts those.
type filteringFleet struct {
	*testFleet
	leftOut atomic.Int64
}

func (f *filteringFleet) PullPeers(ctx context.Context, host string, after uint64, peers []string) (fitness.Report, error) {
	r, err := f.Pull(ctx, host, after)
	all := len(r.Series)
	r.Series = slices.DeleteFunc(r.Series, func(s fitness.Series) bool { return s.Peer != "" && !slices.Contains(peers, s.Peer) })
	f.leftOut.Add(int64(all - len(r.Series)))
	return r, err
}

func TestLargeFleetSendsOnlyTheNeededPairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const standbys = 57
		f := &filteringFleet{testFleet: newTestFleet(period, 3, standbys)}
		whole, filtered := f.gatherer(), f.gatherer()
		filtered.Agents = f
		for range 2 {
			time.Sleep(5 * period)
			for _, g := range []*Gatherer{whole, filtered} {
				if _, err := g.Gather(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
		}
		if !reflect.DeepEqual(whole.reports, filtered.reports) {
			t.Error("the filter has changed what the controller knows")
		}
		if got, want := f.leftOut.Load(), int64(standbys*(standbys-1)-maxPaired*(maxPaired-1)); got != want {
			t.Errorf("%d pairs were left out, want %d", got, want)
		}
	})
}

// countingFleet counts the pulls that ask for everything.
type countingFleet struct {
	*testFleet
	whole atomic.Int64
}

func (f *countingFleet) Pull(ctx context.Context, host string, after uint64) (fitness.Report, error) {
	if after == 0 {
		f.whole.Add(1)
	}
	return f.testFleet.Pull(ctx, host, after)
}

func TestGathererThatTakesOverPullsOnlyNewSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &countingFleet{testFleet: recordedFleet(1)}
		first, next := f.gatherer(), f.gatherer()
		gather(t, first)
		next.Agents = f
		next.TakeOver(first)
		wantWindows(t, gather(t, next), "h1", "h2", 10)
		if n := f.whole.Load(); n > 0 {
			t.Errorf("%d hosts have sent everything again", n)
		}
	})
}
