package lease_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/lease"
	"suffrage/lease/leasetest"
)

// The waits are in the bubble's time. Suffrage's own duration is 15 s.
func TestWaitsForAnotherProgram(t *testing.T) {
	const never = time.Hour
	for _, c := range []struct {
		name    string
		foreign lease.Foreign
		replace bool
		want    time.Duration
	}{
		{"its duration counts", lease.Foreign{Holder: "script", Duration: 20 * time.Minute}, false, 20 * time.Minute},
		{"also a short one", lease.Foreign{Holder: "script", Duration: 2 * time.Second}, false, 2 * time.Second},
		{"no duration", lease.Foreign{Holder: "script"}, false, never},
		{"seen before", lease.Foreign{Holder: "script", Duration: time.Minute, Unchanged: time.Minute}, false, 0},
		{"released", lease.Foreign{Duration: time.Minute}, false, 0},
		{"the dropped record may have been held", lease.Foreign{Holder: "script", Duration: 2 * time.Second}, true, 15 * time.Second},
		{"also after a release", lease.Foreign{}, true, 15 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var m leasetest.Memory
				var clock leasetest.Clock
				t.Cleanup(m.Wait)
				next(t, &m)
				m.Share(c.foreign, c.replace)
				ctx, cancel := context.WithTimeout(t.Context(), never)
				defer cancel()
				began := time.Now()
				err := lease.Run(ctx, short(&clock), m.Client(nil), lease.NewHolder("h1"), "test", func(ctx context.Context, h *lease.Held) error { return h.Check(ctx) })
				if waited := time.Since(began); waited != c.want || (err != nil) != (c.want == never) {
					t.Errorf("it waited %v (%v), want %v", waited, err, c.want)
				}
				if err != nil && (!errors.Is(err, lease.ErrHeld) || !strings.Contains(err.Error(), `"script"`)) {
					t.Errorf("the error does not name the holder: %v", err)
				}
			})
		})
	}
}

func TestAnotherProgramTakesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m leasetest.Memory
		var clock leasetest.Clock
		err := one(t, short(&clock), &m, &line{}, func(ctx context.Context, _ *lease.Held) {
			m.Share(lease.Foreign{Holder: "script", Duration: time.Minute}, false)
			<-ctx.Done()
		})
		if !errors.Is(err, lease.ErrLost) || !strings.Contains(err.Error(), `another program took it: "script"`) {
			t.Errorf("the holder ended with %v", err)
		}
	})
}
