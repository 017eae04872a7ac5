package snapshots

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"suffrage/membership/etcd"
)

const (
	// glance is the longest wait between two looks at the clock: timers stand
	// still while a machine sleeps, and clocks are set.
	glance = time.Minute
	// A failed save is tried again for retryFor. That time is short, because no operation begins meanwhile.
	retryFor   = 10 * time.Minute
	retryAfter = 5 * time.Minute
	// retrySoon is the wait if the voter may only be restarting.
	retrySoon = 15 * time.Second
)

// Keeper saves at the times of a schedule.
type Keeper struct {
	Host     string // whose part of the jitter it has
	Schedule Schedule
	// Save takes one snapshot; usually Routine.Run.
	Save func(context.Context) error
	// Due reports whether a snapshot is needed before its time. It is asked once a minute, and may be nil.
	Due func(context.Context) bool
	Log *slog.Logger

	mu     sync.Mutex
	next   time.Time
	saving bool
}

// State is when the next snapshot begins, tries after a failure counted in, or
// the one that is being saved began. It is zero where there is none.
func (k *Keeper) State() (next time.Time, saving bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.next, k.saving
}

func (k *Keeper) tell(next time.Time, saving bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.next, k.saving = next, saving
}

// Run saves at the times of the schedule until ctx ends, and gives ctx's error.
// A save that does not work is logged and tried again for ten minutes;
// what it left undone shows in the metrics. A host without a vote saves nothing.
func (k *Keeper) Run(ctx context.Context) error {
	var failingSince time.Time
	for next := k.Schedule.Next(k.Host, time.Now()); ; {
		k.tell(next, false)
		if err := sleepUntil(ctx, next); err != nil {
			return err
		}
		if failingSince.IsZero() && k.Due != nil && time.Now().Before(next) && k.Due(ctx) {
			next = time.Now()
		}
		// A clock that was set back makes an earlier time the next one.
		if now := time.Now(); now.Before(next) {
			if t := k.Schedule.Next(k.Host, now); t.Before(next) && failingSince.IsZero() {
				next = t
			}
			continue
		}
		k.tell(next, true)
		err := k.Save(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		next = k.Schedule.Next(k.Host, time.Now())
		if err == nil || errors.Is(err, ErrNoVote) {
			failingSince = time.Time{}
			continue
		}
		again := time.Now().Add(retryWait(err, failingSince.IsZero()))
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if time.Since(failingSince) < retryFor && again.Before(next) {
			next = again
		} else {
			failingSince = time.Time{}
		}
		k.Log.Error("snapshot not saved", "host", k.Host, "err", err, "next", next)
	}
}

// retryWait returns the wait after a failed save. Asking a silent voter costs nothing. A restart also breaks a
// transfer, but that loads the disk, so only the first one is repeated soon.
func retryWait(err error, isFirst bool) time.Duration {
	_, silent := errors.AsType[silentError](err)
	_, broken := errors.AsType[*etcd.CallError](err)
	if silent || broken && isFirst {
		return retrySoon
	}
	return retryAfter
}

// sleepUntil waits for a time, at most one glance; for ever where it is zero.
func sleepUntil(ctx context.Context, t time.Time) error {
	var c <-chan time.Time
	if !t.IsZero() {
		c = time.After(min(max(0, time.Until(t)), glance))
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-c:
		return nil
	}
}

// Routine is one scheduled snapshot of a voter: save, then prune.
type Routine struct {
	Dir  string
	Keep int
	// Source finds the voter of this host; ErrNoVote where it has none.
	Source func(context.Context) (Source, error)
	// Held names the snapshots that must stay. While it cannot tell, all that were
	// saved for an operation do. Nil: none is held.
	Held    func(context.Context) ([]string, error)
	Metrics *Metrics // nil: none
	Log     *slog.Logger
}

// Run saves and prunes once.
func (r Routine) Run(ctx context.Context) error {
	_, err := r.Save(ctx)
	return err
}

// Save is Run, and returns the snapshot.
func (r Routine) Save(ctx context.Context) (Saved, error) {
	src, err := r.Source(ctx)
	if errors.Is(err, ErrNoVote) {
		return Saved{}, err
	}
	var s Saved
	if err == nil {
		s, err = Save(ctx, src, r.Dir, nil)
	}
	r.Metrics.saved(s, err)
	if err != nil {
		return Saved{}, err
	}
	r.Log.Info("snapshot saved", "host", s.Host, "member", s.Member, "rev", s.Revision, "path", s.Path, "bytes", s.Size, "ms", s.Took)
	var held []string
	if r.Held != nil {
		if held, err = r.Held(ctx); err != nil {
			r.Log.Warn("snapshots of operations not pruned: which are open is not known", "host", s.Host, "err", err)
			// The others go: this may last for weeks, on all voters, until their disks are full.
			held, err = recorded(r.Dir)
		}
	}
	var removed []File
	if err == nil {
		removed, err = Prune(r.Dir, s.Path, r.Keep, held)
	}
	for _, f := range removed {
		r.Log.Info("snapshot pruned", "host", s.Host, "path", f.Path)
	}
	if err != nil {
		r.Log.Warn("snapshots not pruned", "host", s.Host, "err", err)
	}
	return s, nil
}
