package lease

import (
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
)

// contender is a process that waits for the Lease.
type contender struct {
	cfg     Config
	store   Store
	me      Holder
	purpose string

	seen        Seen
	firstSeenAt Instant // when this host first saw seen.Version
	storeErr    error   // the newest error since the last successful read
}

// acquireLease retries until it holds the Lease, the context ends or the record is unreadable.
func (c *contender) acquireLease(ctx context.Context) (*Held, error) {
	for {
		h, wait, err := c.tryAcquireLease(ctx)
		if h != nil || err != nil {
			return h, err
		}
		if !poll.Sleep(ctx, wait) {
			return nil, c.explainFailedWait(context.Cause(ctx))
		}
	}
}

// tryAcquireLease reads the record once, and takes the Lease if it is free or has expired. Otherwise it
// returns how long to wait before the next attempt. It returns an error only if waiting does not help.
func (c *contender) tryAcquireLease(ctx context.Context) (*Held, time.Duration, error) {
	seen, err := c.store.Get(ctx)
	if errors.Is(err, ErrUnreadable) {
		return nil, 0, err
	}
	if err != nil {
		c.noteStoreError(ctx, "read", err)
		return nil, c.cfg.retryPause(), nil
	}
	now := c.cfg.Clock()
	c.trackRecord(seen, now)
	next, wait := c.planWrite(now)
	if wait > 0 {
		return nil, wait, nil
	}
	version, err := c.store.Put(ctx, next, seen.Version)
	if err != nil {
		if !errors.Is(err, ErrConflict) {
			c.noteStoreError(ctx, "write", err)
		}
		return nil, c.cfg.retryPause(), nil
	}
	if next.Holder == (Holder{}) {
		return nil, 0, nil // now there is a free record, which the next round can take
	}
	h := newHeld(ctx, c, Seen{Record: next, Version: version}, now)
	if _, _, err := h.checkExpiry(); err != nil {
		// The reply came so late that somebody else may have the Lease by now. Look again.
		return nil, c.cfg.retryPause(), nil
	}
	return h, 0, nil
}

// trackRecord remembers the record that was read, and since when it is unchanged. It logs each new
// holder.
func (c *contender) trackRecord(seen Seen, now Instant) {
	c.storeErr = nil
	old := c.seen
	if seen.Version != old.Version || c.firstSeenAt == (Instant{}) {
		c.firstSeenAt = now
	}
	c.seen = seen
	if other := seen.foreignHolder(); other != "" {
		if other != old.foreignHolder() {
			c.cfg.Log.Info("waiting for the lease", "program", other)
		}
	} else if h := seen.Record.Holder; h != old.Record.Holder && h != (Holder{}) {
		c.cfg.Log.Info("waiting for the lease", "holder", h.Host, "term", seen.Record.Term, "op", seen.Record.Purpose)
	}
}

// planWrite returns the record to write now in order to get the Lease, or else how long to wait.
func (c *contender) planWrite(now Instant) (Record, time.Duration) {
	r, unchanged := c.seen.Record, now.shortestSince(c.firstSeenAt)
	if f := c.seen.Foreign; f != nil {
		unchanged = max(unchanged, f.Unchanged)
		switch {
		case f.Holder == "": // the other program has released it
		case f.Duration == 0: // it never expires
			return Record{}, c.cfg.Renew.Std()
		case unchanged < f.Duration:
			return Record{}, min(f.Duration-unchanged, c.cfg.Renew.Std())
		}
	}
	switch {
	case r.Holder == c.me:
		// We wrote this ourselves, but the reply was lost or came late. It may be old: if
		// somebody deleted the record, others may have had higher Terms since then. So take it
		// again with a new Term.
		return newTermRecord(c.seen, c.me, c.cfg.Duration, c.purpose, now.Wall), 0
	case r.Holder == Holder{} && r.Term != 0: // it was released
		return newTermRecord(c.seen, c.me, c.cfg.Duration, c.purpose, now.Wall), 0
	}
	// If there is no record, somebody may have deleted or replaced one that was held. Its holder gets
	// the same time to notice. If somebody edited the duration to less than ours, ours counts.
	left := max(r.Duration, c.cfg.Duration).Std() - unchanged
	if left > 0 {
		return Record{}, min(left, c.cfg.Renew.Std())
	}
	if c.seen.Version == "" {
		// Others may have held the Lease since the last look, and somebody may have deleted
		// their record too. The store cannot tell one missing record from the next. So only
		// make a free record now. The next holder gets a Term above all others.
		return newTermRecord(c.seen, Holder{}, c.cfg.Duration, "", now.Wall), 0
	}
	return newTermRecord(c.seen, c.me, c.cfg.Duration, c.purpose, now.Wall), 0
}

// noteStoreError remembers a failed call to the store. It logs only the first failure after a successful
// read.
func (c *contender) noteStoreError(ctx context.Context, op string, err error) {
	if ctx.Err() != nil {
		return // the caller gave up, so this is no fault of the store
	}
	if c.storeErr == nil {
		c.cfg.Log.Warn("cannot reach the lease, trying on", "op", op, "err", err)
	}
	c.storeErr = err
}

// explainFailedWait returns the error for a wait that ended without the Lease. That is a HeldError if
// somebody held it.
func (c *contender) explainFailedWait(why error) error {
	if c.storeErr != nil {
		why = errors.Join(why, c.storeErr)
	}
	if other := c.seen.foreignHolder(); other != "" || c.seen.Record.Holder != (Holder{}) {
		return &HeldError{Record: c.seen.Record, Err: why, Foreign: other}
	}
	if c.firstSeenAt != (Instant{}) {
		why = fmt.Errorf("there is no record, which is free once it was missing for %v: %w", c.cfg.Duration, why)
	}
	return fmt.Errorf("lease: wait for it: %w", why)
}

// Create makes a free record if there is none, so that the first holder need not wait. Use it
// only for a new cluster. Elsewhere the record may be missing because somebody deleted it while
// it was held.
func Create(ctx context.Context, store Store, d fitness.Duration) error {
	seen, err := store.Get(ctx)
	if err != nil || seen.Version != "" {
		return err
	}
	if _, err = store.Put(ctx, newTermRecord(seen, Holder{}, d, "", time.Now()), ""); errors.Is(err, ErrConflict) {
		return nil // somebody else made it
	}
	return err
}

// retryPause returns the time between a failed attempt and the next one.
func (c Config) retryPause() time.Duration { return c.Renew.Std() / 4 }
