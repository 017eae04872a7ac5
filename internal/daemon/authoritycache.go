package daemon

import (
	"context"
	"sync"
	"time"

	"suffrage/internal/fleet"
)

const (
	// authorityAge is how long the web UI shows one answer about the CA.
	authorityAge = 30 * time.Second
	// authorityWait is how long a page waits for a new answer. A later one appears with the next poll.
	authorityWait = 200 * time.Millisecond
)

// authorityCache asks the CA in the background, so that a silent CA does not stall the web UI.
type authorityCache struct {
	mu     sync.Mutex
	answer *fleet.Authority
	at     time.Time
	asking bool
}

// get returns the newest answer, or nil before the first. It calls ask if that answer is old. ask must have a timeout.
func (c *authorityCache) get(ctx context.Context, ask func() *fleet.Authority) *fleet.Authority {
	if done := c.refreshIfOld(ask); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(authorityWait):
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.answer
}

// refreshIfOld returns a channel that closes with the answer, or nil if it has started no call.
func (c *authorityCache) refreshIfOld(ask func() *fleet.Authority) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.asking || time.Since(c.at) <= authorityAge {
		return nil
	}
	c.asking = true
	done := make(chan struct{})
	go func() {
		defer close(done)
		answer := ask()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.answer, c.at, c.asking = answer, time.Now(), false
	}()
	return done
}
