package control

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"suffrage/fitness"
)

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
