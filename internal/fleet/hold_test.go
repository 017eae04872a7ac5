package fleet

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// holdingHost takes some time for each step of a hold, and may fail in it.
type holdingHost struct {
	prepares, flushes      time.Duration
	prepareErr, flushedErr error
}

func TestMoveGoesOnWhateverHostsDo(t *testing.T) {
	const ms, never = time.Millisecond, time.Hour
	sound, masked := holdingHost{prepares: 200 * ms, flushes: 30 * ms}, holdingHost{prepareErr: errors.New("masked")}
	const late = "writes were not held on h2 (it did not answer in time)"
	for name, c := range map[string]struct {
		h2, h3       holdingHost
		left         time.Duration
		begin, moves time.Duration
		unheld       string
	}{
		"all hold":          {sound, sound, 0, 200 * ms, 230 * ms, ""},
		"one starts slowly": {holdingHost{prepares: time.Second}, sound, 0, time.Second, 1030 * ms, ""},
		"two are masked":    {masked, masked, 0, 200 * ms, 230 * ms, "writes were not held on h2 and h3 (masked)"},
		"one is silent":     {holdingHost{prepares: never}, sound, 0, 3 * time.Second, 3030 * ms, late},
		"one flush hangs":   {holdingHost{flushes: never}, sound, 0, 200 * ms, 825 * ms, late},
		"two reasons": {holdingHost{flushedErr: errors.New("no space")}, masked, 0, 200 * ms, 230 * ms,
			"writes were not held on h2 (no space); writes were not held on h3 (masked)"},
		"silent before a shutdown":    {holdingHost{prepares: never}, sound, time.Second, 500 * ms, 530 * ms, late},
		"hanging before the shutdown": {holdingHost{flushes: never}, sound, time.Second, 200 * ms, 600 * ms, late},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				hosts, start := map[string]holdingHost{"h1": sound, "h2": c.h2, "h3": c.h3}, time.Now()
				wait := func(d time.Duration, err error) error {
					select {
					case <-time.After(d):
					case <-t.Context().Done():
					}
					return err
				}
				var begun sync.Map
				w := writeHolder{prepare: func(_ context.Context, name string) (preparedHold, error) {
					h := hosts[name]
					return preparedHold{time.Second, func() error {
						begun.Store(name, time.Since(start))
						return wait(h.flushes, h.flushedErr)
					}}, wait(h.prepares, h.prepareErr)
				}, prepareTime: 3 * time.Second}
				if c.left > 0 {
					w.until = start.Add(c.left)
				}

				unheld := w.holdWrites(t.Context(), []string{"h1", "h2", "h3"})

				if moves := time.Since(start); unheld != c.unheld || moves != c.moves {
					t.Errorf("the move goes on after %v with %q, want %v and %q", moves, unheld, c.moves, c.unheld)
				}
				for name, at := range begun.Range {
					if at != c.begin {
						t.Errorf("%s begins after %v, want all after %v", name, at, c.begin)
					}
				}
			})
		})
	}
}
