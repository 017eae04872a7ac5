package lease

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"suffrage/internal/base/poll"
)

// Held is a Lease that this process holds. Several goroutines may use it. Calls to the store
// follow one another.
type Held struct {
	cfg   Config
	store Store
	me    Holder
	term  Term

	ctx        context.Context // ends with the Lease
	cancel     context.CancelCauseFunc
	storeToken chan struct{} // has one token; the goroutine that took it may use the store
	pending    *pendingWrite // the write whose outcome is unknown; only for the goroutine with the token

	mu       sync.Mutex
	stored   Seen    // what the store has, as far as we know
	sentAt   Instant // when that was sent
	lost     *LostError
	renewErr error // why the last renewal failed; nil: it did not
}

// pendingWrite is a change of the record that the store has not confirmed yet.
type pendingWrite struct {
	record         Record
	sent           bool
	firstSentAt    Instant // when it was first sent
	outcomeUnknown bool    // it may have been written, or may still be
}

// newHeld returns the Lease that a contender has just taken. Its age counts from when the write was
// sent.
func newHeld(ctx context.Context, c *contender, s Seen, sent Instant) *Held {
	h := &Held{cfg: c.cfg, store: c.store, me: c.me, term: s.Record.Term, storeToken: make(chan struct{}, 1), stored: s, sentAt: sent}
	h.ctx, h.cancel = context.WithCancelCause(ctx)
	h.storeToken <- struct{}{}
	return h
}

// Term returns the fencing number. Send it with every change that is made under this Lease.
func (h *Held) Term() Term { return h.term }

// Journal returns the last journal that is known to be in the store. At first that is the previous
// holder's. After a Write with an unknown outcome, call Check first.
func (h *Held) Journal() []byte { return bytes.Clone(h.lastStored().Record.Journal) }

// Check verifies that the Lease is still held. Call it right before each change, and give the change a
// context that ends with lead's.
//
// It returns nil only if all of this is true: the store still has the record that this holder wrote
// last, that was less than Config.Stop ago, and the clocks agree on the time since then. After a
// LostError the Lease is gone. After any other error nothing is known, so do not make the change either.
func (h *Held) Check(ctx context.Context) error {
	ctx, unlock, err := h.lockStore(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := h.finishPendingWrite(ctx); err != nil {
		return fmt.Errorf("lease: check: %w", err)
	}
	seen, err := h.store.Get(ctx)
	if errors.Is(err, ErrUnreadable) {
		return h.markLost(err.Error(), nil)
	}
	if err != nil {
		return h.preferLostError(fmt.Errorf("lease: check: %w", err))
	}
	if cur := h.lastStored(); seen.Version != cur.Version || !seen.Record.Equal(cur.Record) {
		return h.markLost(describeLoss(cur.Record, seen), &seen.Record)
	}
	_, _, err = h.checkExpiry() // the read may have taken long
	return err
}

// Write replaces the journal if the Lease is still held. The error tells what became of it:
//
//   - nil: the new journal is in the store;
//   - LostError: the next holder may find the old journal or the new one;
//   - ErrUnknown: the new journal may be in the store, and the next renewal or Check
//     finishes the write;
//   - any other error: the old journal is in the store.
func (h *Held) Write(ctx context.Context, journal []byte) error {
	if len(journal) > MaxJournal {
		return fmt.Errorf("lease: write journal: %d bytes; at most %d", len(journal), MaxJournal)
	}
	err := h.updateRecord(ctx, func(r Record) Record {
		r.Journal = bytes.Clone(journal)
		return r.withRenewal()
	})
	if err != nil {
		return fmt.Errorf("lease: write journal: %w", err)
	}
	return nil
}

// lockStore waits until this goroutine may use the store, and fails if the Lease has expired. It returns
// a context that also ends with the Lease, and the function that unlocks the store.
func (h *Held) lockStore(ctx context.Context) (context.Context, func(), error) {
	select {
	case <-h.storeToken:
	case <-ctx.Done():
		return nil, nil, h.preferLostError(fmt.Errorf("lease: %w", context.Cause(ctx)))
	case <-h.ctx.Done():
		return nil, nil, h.preferLostError(fmt.Errorf("lease: %w", context.Cause(h.ctx)))
	}
	if _, _, err := h.checkExpiry(); err != nil {
		h.storeToken <- struct{}{}
		return nil, nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(h.ctx, func() { cancel(context.Cause(h.ctx)) })
	unlock := func() {
		stop()
		cancel(nil)
		h.storeToken <- struct{}{}
	}
	return ctx, unlock, nil
}

// updateRecord locks the store, and replaces the record with the result of next.
func (h *Held) updateRecord(ctx context.Context, next func(Record) Record) error {
	ctx, unlock, err := h.lockStore(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	return h.writeRecord(ctx, next)
}

// writeRecord finishes any pending write, and then replaces the record with the result of next. No other
// goroutine may use the store meanwhile.
func (h *Held) writeRecord(ctx context.Context, next func(Record) Record) error {
	if err := h.finishPendingWrite(ctx); err != nil { // an earlier write
		return err
	}
	h.pending = &pendingWrite{record: next(h.lastStored().Record)}
	return h.finishPendingWrite(ctx)
}

// finishPendingWrite retries the pending write, if there is one. The write stays pending after
// ErrUnknown. Each attempt sends the same record against the same version, so the record is written at
// most once.
func (h *Held) finishPendingWrite(ctx context.Context) error {
	for h.pending != nil {
		done, err := h.sendPendingWrite(ctx)
		if done {
			return err
		}
		poll.Sleep(ctx, h.cfg.retryPause())
	}
	return nil
}

// sendPendingWrite makes one attempt at the pending write. If done is false, the caller has to retry.
func (h *Held) sendPendingWrite(ctx context.Context) (done bool, err error) {
	w, cur := h.pending, h.lastStored()
	now, _, err := h.checkExpiry()
	if err != nil {
		return true, err
	}
	if ctx.Err() != nil {
		if !w.outcomeUnknown {
			h.pending = nil
			return true, context.Cause(ctx)
		}
		return true, h.preferLostError(errors.Join(ErrUnknown, context.Cause(ctx)))
	}
	if !w.sent {
		w.sent, w.firstSentAt = true, now
	}
	version, err := h.store.Put(ctx, w.record, cur.Version)
	switch {
	case err == nil:
		h.confirmWrite(Seen{Record: w.record, Version: version}, now)
		return true, nil
	case errors.Is(err, ErrUnknown):
		w.outcomeUnknown = true
	case !errors.Is(err, ErrConflict):
		if w.outcomeUnknown {
			return true, errors.Join(ErrUnknown, err)
		}
		h.pending = nil
		return true, err
	}
	return h.readBackPendingWrite(ctx)
}

// readBackPendingWrite reads the record to find out whether the pending write has succeeded. The Lease
// is lost if somebody else has written it. If done is false, the caller has to retry.
func (h *Held) readBackPendingWrite(ctx context.Context) (done bool, err error) {
	w, cur := h.pending, h.lastStored()
	seen, err := h.store.Get(ctx)
	switch {
	case errors.Is(err, ErrUnreadable):
		return true, h.markLost(err.Error(), nil)
	case err != nil || seen.Version == cur.Version:
		return false, nil // not done, or no answer: send it again
	case seen.Record.Equal(w.record):
		h.confirmWrite(seen, w.firstSentAt)
		return true, nil
	}
	return true, h.markLost(describeLoss(cur.Record, seen), &seen.Record)
}

// confirmWrite notes that the pending write is in the store. That counts as a renewal at the time when
// it was sent.
func (h *Held) confirmWrite(s Seen, sent Instant) {
	h.pending = nil
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stored, h.sentAt, h.renewErr = s, sent, nil
}

// lastStored returns the record and the version of this holder's last confirmed write.
func (h *Held) lastStored() Seen {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.stored
}
