package lease

import (
	"context"
	"fmt"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
)

// checkExpiry returns how long the Lease lasts without a renewal, by this host's clocks alone. It marks
// the Lease as lost if that time is over, or if the clocks have jumped.
func (h *Held) checkExpiry() (now Instant, left time.Duration, err error) {
	now = h.cfg.Clock()
	h.mu.Lock()
	sent, lost, renewErr := h.sentAt, h.lost, h.renewErr
	h.mu.Unlock()
	age, jump := now.longestSince(sent)
	switch stop := h.cfg.Stop(); {
	case lost != nil:
		return now, 0, lost
	case jump > maxClockJump:
		return now, 0, h.markLost(fmt.Sprintf("the clocks disagree by %v on the time since the last renewal: the host slept, or its clock was set", jump), nil)
	case age >= stop && renewErr != nil:
		return now, 0, h.markLost(fmt.Sprintf("not renewed for %v, at most %v: %v", age, stop, renewErr), nil)
	case age >= stop:
		return now, 0, h.markLost(fmt.Sprintf("not renewed for %v, at most %v: the store did not answer, or the process was frozen", age, stop), nil)
	default:
		return now, stop - age, nil
	}
}

// markLost ends the Lease for this process, cancels its context and returns the LostError. Later calls
// keep the first reason.
func (h *Held) markLost(reason string, found *Record) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lost == nil {
		h.lost = &LostError{Holder: h.me, Term: h.term, Reason: reason, Found: found}
		h.cancel(h.lost)
	}
	return h.lost
}

// lostError returns the LostError, or nil if the Lease was not lost.
func (h *Held) lostError() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lost == nil {
		return nil
	}
	return h.lost
}

// preferLostError returns the LostError if the Lease was lost, because that explains more. Otherwise it
// returns err.
func (h *Held) preferLostError(err error) error {
	if lost := h.lostError(); lost != nil {
		return lost
	}
	return err
}

// expiryCheckInterval is the longest time between two reads of the clocks. Go's timers stand still
// during a suspend, so a single long timer would be late.
const expiryCheckInterval = time.Second

// watchExpiry marks the Lease as lost as soon as it expires, even if a call to the store hangs.
func (h *Held) watchExpiry() {
	for {
		_, left, err := h.checkExpiry()
		if err != nil {
			return
		}
		if !poll.Sleep(h.ctx, min(left, expiryCheckInterval)) {
			return
		}
	}
}

// renewPeriodically renews the Lease until it ends. After a failure it retries sooner.
func (h *Held) renewPeriodically() {
	wait := h.cfg.Renew.Std()
	for {
		if !poll.Sleep(h.ctx, wait) {
			return
		}
		wait = h.cfg.Renew.Std()
		if err := h.updateRecord(h.ctx, Record.withRenewal); err != nil {
			wait = h.cfg.retryPause()
			h.mu.Lock()
			h.renewErr = err
			h.mu.Unlock()
		}
	}
}

// release frees the Lease. The Term and the journal stay in the record. It works even if ctx has ended,
// which may be why lead returned.
func (h *Held) release(ctx context.Context) error {
	ctx, cancel := rtt.WithTimeout(context.WithoutCancel(ctx), 2*h.cfg.Renew.Std(), 2*callTrips)
	defer cancel()
	if err := h.writeRecord(ctx, func(r Record) Record { return r.withoutHolder(h.cfg.Clock().Wall) }); err != nil {
		return fmt.Errorf("lease: release: %w", err)
	}
	return nil
}
