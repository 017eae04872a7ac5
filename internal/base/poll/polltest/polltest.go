// Package polltest lets a test wait for a condition.
package polltest

import (
	"context"
	"errors"
	"testing"
	"time"

	"suffrage/internal/base/poll"
)

// Until waits until ok returns true. It ends the test after the timeout.
func Until(t testing.TB, timeout time.Duration, what string, ok func() bool) {
	t.Helper()
	Every(t, 10*time.Millisecond, timeout, what, func() error {
		if !ok() {
			return errors.New("not true yet")
		}
		return nil
	})
}

// NoError waits until try returns nil. It ends the test after the timeout, with the last error.
func NoError(t testing.TB, timeout time.Duration, what string, try func() error) {
	t.Helper()
	Every(t, 100*time.Millisecond, timeout, what, try)
}

// Every is NoError with a chosen interval, for a try that is costly.
func Every(t testing.TB, interval, timeout time.Duration, what string, try func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout) // t.Context has ended in a cleanup
	defer cancel()
	if err := poll.Until(ctx, interval, try); err != nil {
		t.Fatalf("%s: timeout after %s: %v", what, timeout, err)
	}
}
