package daemon

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// refusedUnit is a fencedK3s, and the journal of its unit.
type refusedUnit struct {
	mu      sync.Mutex
	at      time.Time
	started time.Time // of K3s in its other unit; it may be still to come
	journal []string
}

func (u *refusedUnit) LastRefusal(context.Context) (string, time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return "k3s.service", u.at
}

func (u *refusedUnit) Started(context.Context) time.Time {
	if u.started.After(time.Now()) {
		return time.Time{}
	}
	return u.started
}

func (*refusedUnit) Explain(context.Context) (string, error) { return "it has no vote", nil }

func (u *refusedUnit) write(unit, text string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.journal = append(u.journal, unit+": "+text)
	return nil
}

func TestEachRefusedStartIsExplainedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &refusedUnit{}
		go refusalLogger{u, u.write, slog.New(slog.DiscardHandler)}.Run(t.Context())

		for refusals := range 3 {
			time.Sleep(time.Minute)
			u.mu.Lock()
			if want := slices.Repeat([]string{"k3s.service: it has no vote"}, refusals); !slices.Equal(u.journal, want) {
				t.Errorf("after %d refused starts: %q", refusals, u.journal)
			}
			u.at = time.Now()
			u.mu.Unlock()
		}
	})
}

func TestSoundBootIsSilent(t *testing.T) {
	for _, c := range []struct {
		name             string
		refused, started time.Duration // after the agent's start
		want             int
	}{
		{"a boot", time.Second, time.Second, 0},
		{"a boot with slow checks before K3s", time.Second, 10 * time.Second, 0},
		{"the agent restarts after a boot", -time.Hour, -time.Hour, 0},
		{"a boot at which K3s stays off", time.Second, time.Hour, 1},
		{"the owner starts the other role", time.Second, -time.Minute, 1},
		{"the owner starts one role after the other", 11 * time.Second, 10 * time.Second, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			u := &refusedUnit{at: time.Now().Add(c.refused), started: time.Now().Add(c.started)}
			go refusalLogger{u, u.write, slog.New(slog.DiscardHandler)}.Run(t.Context())

			for later := range 2 { // a second refusal is never that of the boot
				time.Sleep(time.Minute)
				u.mu.Lock()
				if len(u.journal) != c.want+later {
					t.Errorf("%s, and %d more refusals: the journal has %q", c.name, later, u.journal)
				}
				u.at = time.Now()
				u.mu.Unlock()
			}
		})
	}
}
