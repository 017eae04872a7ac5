package daemon

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/fleet"
)

func TestSilentCAStallsNoPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache pageCache[*fleet.Authority]
		var calls atomic.Int32
		answers := make(chan string, 1)
		check := func(when, host string, wantCalls int32) {
			t.Helper()
			got := cache.get(t.Context(), func() *fleet.Authority {
				calls.Add(1)
				return &fleet.Authority{Host: <-answers}
			})
			if got == nil || got.Host != host || calls.Load() != wantCalls {
				t.Errorf("%s: %+v after %d calls, want %s after %d", when, got, calls.Load(), host, wantCalls)
			}
		}
		answers <- "h1"
		check("the first page", "h1", 1)
		check("the answer is fresh", "h1", 1)
		time.Sleep(2 * answerAge)
		check("the CA is silent", "h1", 2)
		check("another reader", "h1", 2)
		answers <- "h2"
		synctest.Wait()
		check("the CA has answered", "h2", 2)
	})
}
