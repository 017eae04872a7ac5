package lease

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"suffrage/internal/poll"
)

// Held is a Lease that this process holds. Several goroutines may use it. Calls to the store
// follow one another.
type Held struct {
	cfg   Config
	store Store
	me    Holder
	term  Term

	ctx    context.Context // ends with the Lease
	cancel context.CancelCauseFunc
	turn   chan struct{} // has one token; the goroutine that took it may use the store
	write  *write        // the write whose outcome is unknown; only for the goroutine with the token

	mu   sync.Mutex
	cur  Seen    // what the store has, as far as we know
	sent Instant // when that was sent
	lost *LostError
	last error // why the last renewal failed; nil: it did not
}

// write is one change of the record on its way.
type write struct {
	record Record
	sent   bool
	first  Instant // when it was first sent
	unsure bool    // it may have been written, or may still be
}

func hold(ctx context.Context, c *contender, s Seen, sent Instant) *Held {
	h := &Held{cfg: c.cfg, store: c.store, me: c.me, term: s.Record.Term, turn: make(chan struct{}, 1), cur: s, sent: sent}
	h.ctx, h.cancel = context.WithCancelCause(ctx)
	h.turn <- struct{}{}
	return h
}

// Term has to go with every change that is made under this Lease.
func (h *Held) Term() Term { return h.term }

// Journal is the last journal that is known to be in the store. At first it is that of an
// earlier holder. After a Write with an unknown outcome, call Check first.
func (h *Held) Journal() []byte { return bytes.Clone(h.current().Record.Journal) }

// Check has to be called right before each change. It gives nil only if all of this is true:
// the store still has the record that this holder wrote last, that was less than Config.Stop
// ago, and the clocks agree on the time since then. After a LostError the Lease is gone. After
// any other error nothing is known, so do not make the change either. Give the change a context
// that ends with lead's.
func (h *Held) Check(ctx context.Context) error {
	ctx, leave, err := h.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := h.settle(ctx); err != nil {
		return fmt.Errorf("lease: check: %w", err)
	}
	seen, err := h.store.Get(ctx)
	if errors.Is(err, ErrUnreadable) {
		return h.lose(err.Error(), nil)
	}
	if err != nil {
		return h.or(fmt.Errorf("lease: check: %w", err))
	}
	if cur := h.current(); seen.Version != cur.Version || !seen.Record.Equal(cur.Record) {
		return h.lose(instead(cur.Record, seen), &seen.Record)
	}
	_, _, err = h.judge() // the read may have taken long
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
	err := h.change(ctx, func(r Record) Record {
		r.Journal = bytes.Clone(journal)
		return r.renewed()
	})
	if err != nil {
		return fmt.Errorf("lease: write journal: %w", err)
	}
	return nil
}

// enter waits until this goroutine may use the store. The context that it gives ends with the
// Lease too.
func (h *Held) enter(ctx context.Context) (context.Context, func(), error) {
	select {
	case <-h.turn:
	case <-ctx.Done():
		return nil, nil, h.or(fmt.Errorf("lease: %w", context.Cause(ctx)))
	case <-h.ctx.Done():
		return nil, nil, h.or(fmt.Errorf("lease: %w", context.Cause(h.ctx)))
	}
	if _, _, err := h.judge(); err != nil {
		h.turn <- struct{}{}
		return nil, nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(h.ctx, func() { cancel(context.Cause(h.ctx)) })
	return ctx, func() { stop(); cancel(nil); h.turn <- struct{}{} }, nil
}

// change writes what next makes of the record.
func (h *Held) change(ctx context.Context, next func(Record) Record) error {
	ctx, leave, err := h.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	return h.put(ctx, next)
}

func (h *Held) put(ctx context.Context, next func(Record) Record) error {
	if err := h.settle(ctx); err != nil { // an earlier write
		return err
	}
	h.write = &write{record: next(h.current().Record)}
	return h.settle(ctx)
}

// settle finishes the write under way. Only ErrUnknown leaves it unfinished. It sends the same
// record against the same version each time, so the record is written at most once.
func (h *Held) settle(ctx context.Context) error {
	for h.write != nil {
		done, err := h.attempt(ctx)
		if done {
			return err
		}
		poll.Sleep(ctx, h.cfg.pause())
	}
	return nil
}

func (h *Held) attempt(ctx context.Context) (done bool, err error) {
	w, cur := h.write, h.current()
	now, _, err := h.judge()
	if err != nil {
		return true, err
	}
	if ctx.Err() != nil {
		if !w.unsure {
			h.write = nil
			return true, context.Cause(ctx)
		}
		return true, h.or(errors.Join(ErrUnknown, context.Cause(ctx)))
	}
	if !w.sent {
		w.sent, w.first = true, now
	}
	version, err := h.store.Put(ctx, w.record, cur.Version)
	switch {
	case err == nil:
		h.accept(Seen{Record: w.record, Version: version}, now)
		return true, nil
	case errors.Is(err, ErrUnknown):
		w.unsure = true
	case !errors.Is(err, ErrConflict):
		if w.unsure {
			return true, errors.Join(ErrUnknown, err)
		}
		h.write = nil
		return true, err
	}
	return h.reread(ctx)
}

// reread finds out whether a write was done.
func (h *Held) reread(ctx context.Context) (done bool, err error) {
	w, cur := h.write, h.current()
	seen, err := h.store.Get(ctx)
	switch {
	case errors.Is(err, ErrUnreadable):
		return true, h.lose(err.Error(), nil)
	case err != nil || seen.Version == cur.Version:
		return false, nil // not done, or no answer: send it again
	case seen.Record.Equal(w.record):
		h.accept(seen, w.first)
		return true, nil
	}
	return true, h.lose(instead(cur.Record, seen), &seen.Record)
}

func (h *Held) accept(s Seen, sent Instant) {
	h.write = nil
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cur, h.sent, h.last = s, sent, nil
}

func (h *Held) current() Seen {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.cur
}
