package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
)

// Run waits for the Lease, takes it and calls lead once. lead's context ends when ctx ends or
// the Lease is lost. lead must then return without another change. Run waits for that. It
// returns:
//
//   - lead's error, after it has released the Lease; if the release fails, the Lease runs
//     out by itself;
//   - a LostError if the Lease was lost, joined with lead's error: end the process;
//   - a HeldError if ctx ended while somebody else held the Lease;
//   - the errors of ctx and of the store if ctx ended and nobody held it;
//   - ErrUnreadable if a person has to look at the record first.
//
// If the store cannot be reached, Run tries again until ctx ends.
func Run(ctx context.Context, cfg Config, store Store, holder Holder, purpose string, lead func(context.Context, *Held) error) error {
	if err := cfg.Validate(); err != nil {
		return fmt.Errorf("lease: %w", err)
	}
	if cfg.Clock == nil {
		cfg.Clock = SystemClock
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	c := &contender{cfg: cfg, store: timeoutStore{store, cfg}, me: holder, purpose: purpose}
	first := newTermRecord(Seen{}, holder, cfg.Duration, purpose, cfg.Clock().Wall)
	if err := first.Validate(); err != nil || holder == (Holder{}) {
		return errors.Join(errors.New("lease: holder needs a host and an instance, at most 256 bytes each, and so the purpose"), err)
	}
	h, err := c.acquireLease(ctx)
	if err != nil {
		return err
	}
	cfg.Log.Info("lease taken", "holder", holder.Host, "term", h.Term(), "op", purpose)
	return h.runAndRelease(ctx, lead)
}

// runAndRelease calls lead and renews the Lease meanwhile. Then it releases the Lease, unless that was
// lost.
func (h *Held) runAndRelease(ctx context.Context, lead func(context.Context, *Held) error) error {
	var wg sync.WaitGroup
	wg.Go(h.watchExpiry)
	wg.Go(h.renewPeriodically)
	err := lead(h.ctx, h)
	h.cancel(context.Canceled)
	wg.Wait()
	if lost := h.lostError(); lost != nil {
		if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, ErrLost) {
			return lost
		}
		return errors.Join(lost, err)
	}
	if e := h.release(ctx); e != nil {
		h.cfg.Log.Warn("lease not released, it runs out by itself", "holder", h.me.Host, "term", h.term, "err", e)
	}
	return err
}

// timeoutStore gives each call to the store its own timeout.
type timeoutStore struct {
	Store
	cfg Config
}

func (b timeoutStore) Get(ctx context.Context) (Seen, error) {
	ctx, cancel := b.cfg.withCallTimeout(ctx)
	defer cancel()
	return b.Store.Get(ctx)
}

func (b timeoutStore) Put(ctx context.Context, r Record, old Version) (Version, error) {
	ctx, cancel := b.cfg.withCallTimeout(ctx)
	defer cancel()
	return b.Store.Put(ctx, r, old)
}
