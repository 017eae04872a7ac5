package hold

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/rules/address"
)

// The holder keeps the address while the database is full and after the repair, without a gap.
func TestFullDatabase(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			w := &world{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), calm: true, writes: seed%2 == 0}
			ctx, cancel := context.WithCancel(t.Context())
			var all sync.WaitGroup
			for _, name := range []string{"h1", "h2", "h3"} {
				m := &machine{w: w, name: name, fast: 1, refused: map[string]bool{}}
				w.hosts = append(w.hosts, m)
				all.Go(func() { m.run(ctx) })
				time.Sleep(rest)
			}
			before := w.currentHolders()
			for _, full := range []bool{true, false} {
				w.mu.Lock()
				w.full = full
				w.mu.Unlock()
				time.Sleep(rest + w.randomMillis(1000))
				if now := w.currentHolders(); len(now) != 1 || !slices.Equal(now, before) {
					t.Errorf("seed %d, full %t: %v, and before %v", seed, full, now, before)
				}
			}
			cancel()
			all.Wait()
			time.Sleep(time.Second) // what is still on its way
			// Only a holder that writes notices it.
			if log := w.hosts[0].log.String(); w.writes && !strings.Contains(log, `another host: run suffrage db repair"`) {
				t.Errorf("seed %d: the holder does not advise the repair:\n%s", seed, log)
			}
		})
	}
}

// A defragmentation blocks the holder's only member for longer than Keep. The address comes back before the disarm.
func TestLongDefragmentation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := calmMachine(t)
		w := m.w
		w.hosts = []*machine{m}
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		all.Go(func() { m.run(ctx) })
		time.Sleep(rest)
		w.mu.Lock()
		w.full = true
		w.mu.Unlock()
		m.mu.Lock()
		m.deaf = time.Now().Add(20 * time.Second)
		m.mu.Unlock()
		for _, want := range []int{0, 1} {
			if time.Sleep(15 * time.Second); len(w.currentHolders()) != want {
				t.Errorf("%v, want %d holders", w.currentHolders(), want)
			}
		}
		cancel()
		all.Wait()
		time.Sleep(time.Second) // what is still on its way
	})
}

func (w *world) revision() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seen.Revision
}

func (m *machine) Read(ctx context.Context) (address.Seen, bool, error) {
	seen, _, down, err := m.callEtcd(ctx, true, func() (bool, error) { return false, nil })
	return seen, down, err
}

// Write may be applied although it is refused: etcd does that with the write that fills the database.
func (m *machine) Write(ctx context.Context, r address.Record, revision int64) (address.Seen, bool, bool, error) {
	return m.callEtcd(ctx, false, func() (done bool, err error) {
		w := m.w
		if w.full {
			if err = address.ErrFull; w.calm || w.rng.IntN(20) > 0 {
				return false, err
			}
		}
		if done = w.seen.Revision == revision; done {
			w.seen = address.Seen{Record: r, Revision: int64(time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)))}
		}
		return done, err
	})
}

func (m *machine) Delete(ctx context.Context, revision int64) (address.Seen, bool, bool, error) {
	return m.callEtcd(ctx, false, func() (done bool, _ error) {
		if done = m.w.seen.Revision == revision; done {
			m.w.seen = address.Seen{}
		}
		return done, nil
	})
}

func (m *machine) Beat(ctx context.Context) error {
	_, _, _, err := m.callEtcd(ctx, false, func() (bool, error) {
		m.w.beat = time.Now()
		return true, nil
	})
	return err
}

// callEtcd is one request to etcd. It may arrive after its sender gave up.
func (m *machine) callEtcd(ctx context.Context, reads bool, do func() (bool, error)) (address.Seen, bool, bool, error) {
	m.maybeFreezeOrCrash()
	way := func() time.Duration {
		if m.w.chance(5) && !m.w.troubleIsOver() {
			return m.w.randomMillis(7000)
		}
		return 1 + m.w.randomMillis(30)
	}
	took := m.w.callTime(reads)
	there, back, misjudged := way()+took*2/3, way()+took/3, m.w.chance(2) && !m.w.troubleIsOver()
	m.mu.Lock()
	mute := m.mute.After(time.Now())
	m.mu.Unlock()
	type reply struct {
		seen       address.Seen
		done, down bool
		err        error
	}
	answer := make(chan reply, 1)
	if !mute {
		go func() {
			time.Sleep(there)
			m.w.mu.Lock()
			r := reply{down: m.w.down == m.name}
			r.done, r.err = do()
			r.seen = m.w.seen
			r.seen.Silent = r.seen.Record.Quiet() && (time.Since(m.w.beat) > 2*time.Second+4*m.w.roundTrip) != misjudged
			m.w.mu.Unlock()
			time.Sleep(back)
			m.mu.Lock()
			defer m.mu.Unlock()
			if !m.deaf.After(time.Now()) {
				answer <- r
			}
		}()
	}
	select {
	case r := <-answer:
		m.maybeFreezeOrCrash()
		return r.seen, r.done, r.down, r.err
	case <-ctx.Done():
		m.maybeFreezeOrCrash()
		return address.Seen{}, false, false, ctx.Err()
	}
}
