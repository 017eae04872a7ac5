package lease

import (
	"context"
	"fmt"
	"time"

	"suffrage/internal/poll"
	"suffrage/internal/rtt"
)

// judge tells by the clocks of this host whether the Lease is still ours, and how long it stays
// so without a renewal. If it is not, judge ends it.
func (h *Held) judge() (now Instant, left time.Duration, err error) {
	now = h.cfg.Clock()
	h.mu.Lock()
	sent, lost, last := h.sent, h.lost, h.last
	h.mu.Unlock()
	age, jump := now.since(sent)
	switch stop := h.cfg.Stop(); {
	case lost != nil:
		return now, 0, lost
	case jump > maxJump:
		return now, 0, h.lose(fmt.Sprintf("the clocks disagree by %v on the time since the last renewal: the host slept, or its clock was set", jump), nil)
	case age >= stop && last != nil:
		return now, 0, h.lose(fmt.Sprintf("not renewed for %v, at most %v: %v", age, stop, last), nil)
	case age >= stop:
		return now, 0, h.lose(fmt.Sprintf("not renewed for %v, at most %v: the store did not answer, or the process was frozen", age, stop), nil)
	default:
		return now, stop - age, nil
	}
}

// lose ends the Lease for this process. The first reason stays.
func (h *Held) lose(reason string, found *Record) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lost == nil {
		h.lost = &LostError{Holder: h.me, Term: h.term, Reason: reason, Found: found}
		h.cancel(h.lost)
	}
	return h.lost
}

// ended is the LostError, or nil if the Lease was not lost.
func (h *Held) ended() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lost == nil {
		return nil
	}
	return h.lost
}

// or gives err, unless the Lease was lost. That explains more.
func (h *Held) or(err error) error {
	if lost := h.ended(); lost != nil {
		return lost
	}
	return err
}

// maxLook is the longest time between two looks at the clocks. Go's timers stand still during a
// suspend, so a single long timer would be late.
const maxLook = time.Second

// watch ends the Lease in time, even if the store does not answer.
func (h *Held) watch() {
	for {
		_, left, err := h.judge()
		if err != nil {
			return
		}
		if !poll.Sleep(h.ctx, min(left, maxLook)) {
			return
		}
	}
}

// keep renews until the Lease ends.
func (h *Held) keep() {
	wait := h.cfg.Renew.Std()
	for {
		if !poll.Sleep(h.ctx, wait) {
			return
		}
		wait = h.cfg.Renew.Std()
		if err := h.change(h.ctx, Record.renewed); err != nil {
			wait = h.cfg.pause()
			h.mu.Lock()
			h.last = err
			h.mu.Unlock()
		}
	}
}

// release gives the Lease back. Its Term and its journal stay in the record. ctx may have ended
// already, since lead has returned.
func (h *Held) release(ctx context.Context) error {
	ctx, cancel := rtt.WithTimeout(context.WithoutCancel(ctx), 2*h.cfg.Renew.Std(), 2*callTrips)
	defer cancel()
	if err := h.put(ctx, func(r Record) Record { return r.released(h.cfg.Clock().Wall) }); err != nil {
		return fmt.Errorf("lease: release: %w", err)
	}
	return nil
}
