package rtt

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// Trips is a number of round trips. Add up the constants for the work that a timeout covers.
type Trips int

const (
	// Connect is a new connection: TCP, TLS and the settings of HTTP/2.
	Connect Trips = 3
	// Request is a request that a host answers by itself, with one round trip to spare.
	Request Trips = 2
	// Quorum is a read or write of etcd or Kubernetes, with one round trip to spare. A follower asks
	// the leader, which asks the quorum. A read first waits for the one that is under way.
	Quorum Trips = 6

	// maxProgress limits what Progress can add, so that a host cannot keep a caller by answering byte by byte.
	maxProgress Trips = 40
)

// Duration is how long the round trips take by what was measured so far.
func (n Trips) Duration() time.Duration { return time.Duration(n) * Slowest() }

// Longest is the most that Duration can return. It is for timeouts that are set before any measurement.
func (n Trips) Longest() time.Duration { return time.Duration(n) * Max }

// WithTimeout is context.WithTimeout for base plus some round trips. A round trip that is measured
// during the work counts too, so a command's first call has enough time. For that reason the context
// has no Deadline of its own.
func WithTimeout(parent context.Context, base time.Duration, trips Trips) (context.Context, context.CancelFunc) {
	inner, cancel := context.WithCancelCause(parent)
	t := &timeout{Context: inner, parent: parent, cancel: cancel, base: base, trips: trips, began: time.Now()}
	go t.watch()
	return t, func() { cancel(context.Canceled) }
}

// Progress tells all timeouts of WithTimeout in a context that the other host has sent something. On a
// slow link they start again. So a host that is slow gets more time than one that is silent.
func Progress(ctx context.Context) {
	if t, ok := ctx.Value(timeoutKey{}).(*timeout); ok {
		t.progress.Store(int64(time.Since(t.began)))
		Progress(t.parent)
	}
}

type timeoutKey struct{}

var errExpired = errors.New("rtt: timeout")

// timeout is a context whose end can move.
type timeout struct {
	context.Context
	parent context.Context
	cancel context.CancelCauseFunc

	base     time.Duration
	trips    Trips
	began    time.Time
	progress atomic.Int64 // the time from began to the last Progress
}

func (t *timeout) watch() {
	for left := t.base; left > 0; left = t.left() {
		select {
		case <-t.Done():
			return
		case <-time.After(left):
		}
	}
	t.cancel(errExpired)
}

func (t *timeout) left() time.Duration {
	earned := min(time.Duration(t.progress.Load()), maxProgress.Duration())
	return t.base + t.trips.Duration() + earned - time.Since(t.began)
}

func (t *timeout) Err() error {
	if context.Cause(t.Context) == errExpired {
		return context.DeadlineExceeded
	}
	return t.Context.Err()
}

// Value skips the inner context. Otherwise derived contexts would attach to that one, and report
// context.Canceled after the timeout.
func (t *timeout) Value(key any) any {
	if key == (timeoutKey{}) {
		return t
	}
	return t.parent.Value(key)
}
