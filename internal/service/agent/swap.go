package agent

import (
	"context"
	"time"

	"suffrage/internal/base/poll"
)

// swapInterval is the time between two looks at a swap that this host has stored.
const swapInterval = 10 * time.Second

// finishSwaps retires this host if a swap has removed it while it slept. No controller gives that order, because the
// swap has ended.
func (s *orderRunner) finishSwaps(ctx context.Context) {
	for logged := ""; poll.Sleep(ctx, swapInterval); {
		work, cancel := context.WithTimeout(ctx, orderTimeout)
		retired, err := s.server.FinishSwap(work)
		cancel()
		switch {
		case retired:
			s.log.Info("this host lost its vote while it was away, and is a standby now")
			s.afterOrder(ctx)
		case err != nil && ctx.Err() == nil && err.Error() != logged:
			logged = err.Error()
			s.log.Warn("cannot finish the swap that this host has stored; trying again", "err", err)
		}
	}
}
