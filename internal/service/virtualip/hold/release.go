package hold

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"suffrage/internal/base/poll"
)

// Planned is a reason to give the address away while this host still serves. Running requests may finish first.
type Planned string

func (p Planned) Error() string { return string(p) }

const (
	// drainTimeout is how long a planned move waits for a moment without a running request.
	drainTimeout = 2 * time.Second
	// idleTime is how long a connection counts as a running request after its last data.
	idleTime = time.Second
)

// releaseAddress resets the clients' connections and removes the address. If why is Planned, running
// requests may finish first. No connection may stay open: its client would wait until its keepalive reaches
// the next holder, which takes 15 s in Go and two hours by default in Linux.
func (h *Holder) releaseAddress(ctx context.Context, why error) error {
	deadline := h.o.Clock()
	if errors.As(why, new(Planned)) {
		deadline += drainTimeout
	}
	for try := 1; h.o.Clock() < h.expiresAt; try++ {
		if h.waitForIdleClients(ctx, min(deadline, h.expiresAt)) {
			if err := h.o.Link.Reset(); err != nil {
				h.logOnce(slog.LevelWarn, "cannot reset the connections to the address, so their clients wait for a timeout", "err", err)
				break
			}
		}
		if err := h.removeAddress(); err != nil {
			return err
		}
		if open, _ := h.o.Link.Connections(); len(open) == 0 || try == maxFailures {
			return nil
		}
		// A client has connected in between, and only a host with the address can reset it.
		h.syncLifetime()
	}
	return h.removeAddress()
}

// waitForIdleClients waits until all connections to the address are idle, at most until the deadline. It
// reports whether some may still be open.
func (h *Holder) waitForIdleClients(ctx context.Context, deadline time.Duration) (open bool) {
	for {
		idle, err := h.o.Link.Connections()
		allIdle := len(idle) == 0 || slices.Min(idle) >= idleTime
		if allIdle || h.o.Clock() >= deadline || !poll.Sleep(ctx, shortPause) {
			return len(idle) > 0 || err != nil
		}
	}
}
