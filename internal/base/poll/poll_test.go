package poll

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestUntil(t *testing.T) {
	for timeout, want := range map[time.Duration]string{0: "1 call 1", 90 * time.Second: "2 call 2", time.Hour: "3 <nil>"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			calls := 0
			err := Until(ctx, time.Minute, func() error {
				if calls++; calls < 3 {
					return fmt.Errorf("call %d", calls)
				}
				return nil
			})
			if got := fmt.Sprint(calls, err); got != want {
				t.Errorf("timeout %s: got %q, want %q", timeout, got, want)
			}
		})
	}
}
