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
	journal []string
}

func (u *refusedUnit) LastRefusal(context.Context) (string, time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return "k3s.service", u.at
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
