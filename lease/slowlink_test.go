package lease_test

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/rtt"
	"suffrage/lease"
	"suffrage/lease/leasetest"
)

// With K3s's timing a call gets 5 s on a LAN. On a slow link it gets up to 10 s, which the Lease can spare.
func TestCallsOnSlowLink(t *testing.T) {
	for _, c := range []struct {
		name            string
		roundTrip, call time.Duration
		works           bool
	}{
		{"a slow store on a LAN", 0, 8 * time.Second, false},
		{"a slow link", 600 * time.Millisecond, 8 * time.Second, true},
		{"more than the Lease can spare", 600 * time.Millisecond, 11 * time.Second, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				laptop := netip.MustParseAddr("192.0.2.1")
				rtt.Record(laptop, c.roundTrip)
				defer rtt.Record(laptop, 0)
				cfg, store := lease.DefaultConfig(), new(leasetest.Memory)
				defer store.Wait()
				cfg.ElectionTimeout = fitness.Duration(5 * time.Second)
				began := time.Now()
				cfg.Clock = func() lease.Instant {
					return lease.Instant{Wall: time.Now(), Mono: time.Since(began), Boot: time.Since(began)}
				}
				if err := lease.Create(t.Context(), store.Client(nil), cfg.Duration); err != nil {
					t.Fatal(err)
				}
				slow := store.Client(func(string) leasetest.Fault { return leasetest.Fault{After: c.call} })
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				err := lease.Run(ctx, cfg, slow, lease.NewHolder("h1"), "test", func(ctx context.Context, held *lease.Held) error {
					return held.Write(ctx, []byte(`{}`))
				})
				if works := err == nil; works != c.works {
					t.Errorf("writing the journal: %v", err)
				}
			})
		})
	}
}
