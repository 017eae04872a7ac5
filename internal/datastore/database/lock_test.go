package database

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// roleTable is etcd's list of roles.
type roleTable struct {
	mu    sync.Mutex
	names map[string]bool
}

// slowRoles is one client of it. A call takes effect at some time within its delay, and may then fail.
type slowRoles struct {
	*roleTable
	delay func() time.Duration
	fails func() bool
}

func (r slowRoles) call(do func()) error {
	time.Sleep(r.delay())
	r.mu.Lock()
	do()
	r.mu.Unlock()
	if time.Sleep(r.delay()); r.fails() {
		return errors.New("timeout")
	}
	return nil
}

func (r slowRoles) listRoles(context.Context) (names []string, err error) {
	err = r.call(func() { names = slices.Sorted(maps.Keys(r.names)) })
	return names, err
}

func (r slowRoles) addRole(_ context.Context, name string) error {
	return r.call(func() { r.names[name] = true })
}

func (r slowRoles) removeRole(_ context.Context, name string) error {
	return r.call(func() { delete(r.names, name) })
}

// Repairs start together, lose answers, and freeze for longer than the timeout. Once another one has had the lock,
// a repair never renews it again. And the next one gets it only after the timeout.
func TestLockExcludes(t *testing.T) {
	for seed := range uint64(300) {
		synctest.Test(t, func(t *testing.T) {
			table := &roleTable{names: map[string]bool{"root": true}}
			var mu sync.Mutex
			holder, renewed, steps := -1, time.Time{}, 0
			var all sync.WaitGroup
			for n := range 4 {
				random := rand.New(rand.NewPCG(seed, uint64(n)))
				l := newRepairLock(slowRoles{table,
					func() time.Duration { return time.Duration(random.IntN(50)) * time.Millisecond },
					func() bool { return random.IntN(15) == 0 }}, fmt.Sprint("h", n))
				all.Go(func() {
					for l.acquire(t.Context(), func(string) {}) != nil {
					}
					mu.Lock()
					if time.Since(renewed) < lockTimeout {
						t.Errorf("seed %d: %d took the lock %v after %d renewed it", seed, n, time.Since(renewed), holder)
					}
					holder = n
					mu.Unlock()
					for range 5 {
						time.Sleep([]time.Duration{0, renewEvery, lockTimeout, lockTimeout + time.Second}[random.IntN(4)] + time.Duration(random.IntN(900))*time.Millisecond)
						began := time.Now()
						if l.renew(t.Context()) == nil {
							mu.Lock()
							if renewed, steps = began, steps+1; holder != n {
								t.Errorf("seed %d: %d renewed the lock of %d", seed, n, holder)
							}
							mu.Unlock()
						}
					}
				}) // it dies without releasing
			}
			if all.Wait(); steps == 0 || !table.names["root"] {
				t.Errorf("seed %d: %d steps, roles %v", seed, steps, table.names)
			}
		})
	}
}

func TestLockIsHeldThroughLongSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &roleTable{names: map[string]bool{}}
		quick := slowRoles{table, func() time.Duration { return 0 }, func() bool { return false }}
		var events []string
		note := func(s string) { _ = quick.call(func() { events = append(events, s) }) }
		var all sync.WaitGroup
		for _, who := range []string{"ann@h1", "bob at\x1bh2"} {
			all.Go(func() {
				err := newRepairLock(quick, who).runLocked(t.Context(), func(other string) { note("waits for " + other) }, func() error {
					note("begin")
					time.Sleep(time.Hour)
					note("end")
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			})
			time.Sleep(time.Second)
		}
		all.Wait()
		if want := []string{"begin", "waits for ann@h1", "end", "begin", "end"}; !slices.Equal(events, want) || len(table.names) > 0 {
			t.Errorf("got %q and the roles %v, want %q and none", events, table.names, want)
		}
	})
}
