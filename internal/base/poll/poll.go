// Package poll sleeps and retries until a context ends.
package poll

import (
	"context"
	"time"
)

// Sleep waits for d. It returns false if the context ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}

// Until calls try, at least once, until it returns nil. If the context ends first, Until returns
// the last error of try.
func Until(ctx context.Context, every time.Duration, try func() error) error {
	for {
		if err := try(); err == nil || !Sleep(ctx, every) {
			return err
		}
	}
}
