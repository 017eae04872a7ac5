package lease

import (
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/fitness"
	"suffrage/internal/poll"
)

// contender waits for the Lease.
type contender struct {
	cfg     Config
	store   Store
	me      Holder
	purpose string

	seen  Seen
	since Instant // when this host first saw seen.Version
	last  error   // from the store
}

func (c *contender) take(ctx context.Context) (*Held, error) {
	for {
		h, wait, err := c.round(ctx)
		if h != nil || err != nil {
			return h, err
		}
		if !poll.Sleep(ctx, wait) {
			return nil, c.gaveUp(context.Cause(ctx))
		}
	}
}

// round looks at the record once and takes the Lease if it may. If not, it tells when to look
// again. It gives an error only if waiting does not help.
func (c *contender) round(ctx context.Context) (*Held, time.Duration, error) {
	seen, err := c.store.Get(ctx)
	if errors.Is(err, ErrUnreadable) {
		return nil, 0, err
	}
	if err != nil {
		c.failed(ctx, "read", err)
		return nil, c.cfg.pause(), nil
	}
	now := c.cfg.Clock()
	c.note(seen, now)
	next, wait := c.next(now)
	if wait > 0 {
		return nil, wait, nil
	}
	version, err := c.store.Put(ctx, next, seen.Version)
	if err != nil {
		if !errors.Is(err, ErrConflict) {
			c.failed(ctx, "write", err)
		}
		return nil, c.cfg.pause(), nil
	}
	if next.Holder == (Holder{}) {
		return nil, 0, nil // now there is a free record, which the next round can take
	}
	h := hold(ctx, c, Seen{Record: next, Version: version}, now)
	if _, _, err := h.judge(); err != nil {
		// The reply came so late that somebody else may have the Lease by now. Look again.
		return nil, c.cfg.pause(), nil
	}
	return h, 0, nil
}

func (c *contender) note(seen Seen, now Instant) {
	c.last = nil
	old := c.seen
	if seen.Version != old.Version || c.since == (Instant{}) {
		c.since = now
	}
	c.seen = seen
	if other := seen.foreignHolder(); other != "" {
		if other != old.foreignHolder() {
			c.cfg.Log.Info("waiting for the lease", "program", other)
		}
	} else if h := seen.Record.Holder; h != old.Record.Holder && h != (Holder{}) {
		c.cfg.Log.Info("waiting for the lease", "host", h.Host, "term", seen.Record.Term, "op", seen.Record.Purpose)
	}
}

// next is the record that has to be written now to get the Lease, or how long to wait.
func (c *contender) next(now Instant) (Record, time.Duration) {
	r, unchanged := c.seen.Record, now.atLeast(c.since)
	if f := c.seen.Foreign; f != nil {
		unchanged = max(unchanged, f.Unchanged)
		switch {
		case f.Holder == "":
		case f.Duration == 0:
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
		return taken(c.seen, c.me, c.cfg.Duration, c.purpose, now.Wall), 0
	case r.Holder == Holder{} && r.Term != 0:
		return taken(c.seen, c.me, c.cfg.Duration, c.purpose, now.Wall), 0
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
		return taken(c.seen, Holder{}, c.cfg.Duration, "", now.Wall), 0
	}
	return taken(c.seen, c.me, c.cfg.Duration, c.purpose, now.Wall), 0
}

func (c *contender) failed(ctx context.Context, op string, err error) {
	if ctx.Err() != nil {
		return // the caller gave up, so this is no fault of the store
	}
	if c.last == nil {
		c.cfg.Log.Warn("cannot reach the lease, trying on", "op", op, "error", err)
	}
	c.last = err
}

func (c *contender) gaveUp(why error) error {
	if c.last != nil {
		why = errors.Join(why, c.last)
	}
	if other := c.seen.foreignHolder(); other != "" || c.seen.Record.Holder != (Holder{}) {
		return &HeldError{Record: c.seen.Record, Err: why, Foreign: other}
	}
	if c.since != (Instant{}) {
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
	if _, err = store.Put(ctx, taken(seen, Holder{}, d, "", time.Now()), ""); errors.Is(err, ErrConflict) {
		return nil // somebody else made it
	}
	return err
}

// pause is the time between two attempts that failed.
func (c Config) pause() time.Duration { return c.Renew.Std() / 4 }
