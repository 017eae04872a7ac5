package leasetest

import (
	"sync"
	"time"

	"suffrage/lease"
)

// Clock is a clock that a test can make jump. It follows Go's time, which is simulated in a synctest
// bubble. The zero Clock is ready for use.
type Clock struct {
	mu        sync.Mutex
	suspended time.Duration
	wall      time.Duration
}

var bootTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// Now reads the three clocks. Use it as a lease.Clock.
func (c *Clock) Now() lease.Instant {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now().Round(0)
	boot := now.Sub(bootTime)
	return lease.Instant{Mono: boot - c.suspended, Boot: boot, Wall: now.Add(c.wall)}
}

// Suspended pretends that the machine was suspended for the last d, so the monotonic clock stood still.
func (c *Clock) Suspended(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.suspended += d
}

// SetWall moves the wall clock by d.
func (c *Clock) SetWall(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wall += d
}
