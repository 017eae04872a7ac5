package hold

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const slowLink = 600 * time.Millisecond

// callTime is how long a request takes on the world's links. Through etcd's leader it needs two round
// trips, and through a follower three. A read first waits for the one that is under way.
func (w *world) callTime(reads bool) time.Duration {
	w.mu.Lock()
	trip := w.roundTrip
	w.mu.Unlock()
	if trip == 0 {
		return 0
	}
	took := 3 * trip
	if w.chance(33) {
		took = 2 * trip
	}
	if reads && w.chance(50) {
		took += w.randomMillis(int(trip.Milliseconds()))
	}
	if w.lossy && w.chance(6) { // it needs six packets
		took += 200*time.Millisecond + trip
	}
	return took
}

// With etcd's default election timeout, one host gets the address and keeps it without a gap.
func TestSlowLinks(t *testing.T) {
	for _, tc := range []struct {
		name          string
		writes, lossy bool
	}{
		{"the holder reads, and packets are lost", false, true},
		{"the holder has to write", true, false},
	} {
		for seed := range uint64(10) {
			synctest.Test(t, func(t *testing.T) {
				w := &world{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), calm: true,
					writes: tc.writes, roundTrip: slowLink, lossy: tc.lossy}
				ctx, cancel := context.WithCancel(t.Context())
				var all sync.WaitGroup
				for _, name := range []string{"h1", "h2", "h3"} {
					m := &machine{w: w, name: name, fast: 1, sound: true, refused: map[string]bool{}}
					w.hosts = append(w.hosts, m)
					all.Go(func() { m.run(ctx) })
				}
				time.Sleep(time.Minute)
				before := w.currentHolders()
				time.Sleep(10 * time.Minute)
				if now := w.currentHolders(); len(now) != 1 || !slices.Equal(now, before) {
					t.Errorf("%s, seed %d: %v, and before %v", tc.name, seed, now, before)
				}
				cancel()
				all.Wait()
				time.Sleep(10 * time.Second) // what is still on its way
				w.checkNoOverlap()
			})
		}
	}
}
