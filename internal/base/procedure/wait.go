package procedure

import (
	"context"
	"fmt"
	"time"

	"suffrage/internal/base/poll"
)

const (
	pollEvery = 300 * time.Millisecond
	// quietTime is how long a wait prints nothing.
	quietTime = 2 * time.Second
)

// Wait polls until ready returns "". After two seconds it reports each new reason to progress, which may be nil.
func Wait(parent context.Context, progress func(line string), timeout time.Duration, ready func(context.Context) (why string)) error {
	ctx, cancel := context.WithTimeout(parent, timeout)
	defer cancel()
	began, last := time.Now(), ""
	for {
		why := ready(ctx)
		if why == "" {
			return nil
		}
		if why != last && progress != nil && time.Since(began) > quietTime {
			progress("Waiting: " + why)
			last = why
		}
		if !poll.Sleep(ctx, pollEvery) {
			if parent.Err() != nil {
				return fmt.Errorf("stopped while waiting: %s; to continue, run the same command again", why)
			}
			return fmt.Errorf("still not ready after %s: %s; to continue, run the same command again", timeout, why)
		}
	}
}
