package daemon

import (
	"context"
	"sync"
	"time"
)

const (
	// answerAge is how long the web UI shows one cached answer.
	answerAge = 30 * time.Second
	// answerWait is how long a page waits for a new answer. A later one appears with the next poll.
	answerWait = 200 * time.Millisecond
)

// pageCache asks a slow source, such as the CA, in the background, so that it does not stall the web UI.
type pageCache[T any] struct {
	mu     sync.Mutex
	answer T
	at     time.Time
	asking bool
}

// get returns the newest answer, or the zero value before the first. It calls ask if that answer is old. ask must have a timeout.
func (c *pageCache[T]) get(ctx context.Context, ask func() T) T {
	if done := c.refreshIfOld(ask); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(answerWait):
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.answer
}

// refreshIfOld returns a channel that closes with the answer, or nil if it has started no call.
func (c *pageCache[T]) refreshIfOld(ask func() T) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.asking || time.Since(c.at) <= answerAge {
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
