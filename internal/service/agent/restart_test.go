package agent

import (
	"testing"

	"suffrage/membership"
	"suffrage/membership/host"
)

// A replacement of the CA restarts all voters. If that counted, all of them would be unfit afterwards.
func TestOrderedRestartIsNoInstability(t *testing.T) {
	for name, c := range map[string]struct {
		verb    membership.Verb
		outcome host.Outcome
		after   float64 // seconds until the member is back
		want    uint64
	}{
		"ordered":         {membership.Restart, host.Done, 10, 0},
		"a refused order": {membership.Restart, host.Refused, 10, 1},
		"another order":   {membership.Fence, host.Done, 10, 1},
		"an old order":    {membership.Restart, host.Done, 3600, 1},
	} {
		w := newWatched()
		a := &Agent{store: w.store, o: Options{Config: DefaultConfig()}}
		w.page(0, 1000, 500, counts(1, 0))
		a.excuseOrder(c.verb)(host.Result{Outcome: c.outcome})
		w.page(c.after, 1000+c.after, 999+c.after, counts(1, 0))
		if got, _ := w.countRestarts(); got != c.want {
			t.Errorf("%s: %d restarts count, want %d", name, got, c.want)
		}
		w.page(10, 1010+c.after, 1009+c.after, counts(1, 0))
		if got, _ := w.countRestarts(); got != c.want+1 {
			t.Errorf("%s: a crash afterwards does not count", name)
		}
	}
}
