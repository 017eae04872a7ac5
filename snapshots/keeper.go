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
	// maxPostponed is how long a scheduled snapshot waits for an operation.
	maxPostponed = 30 * time.Minute
)

// Keeper saves at the times of a schedule.
type Keeper struct {
	Host     string // whose part of the jitter it has
	Schedule Schedule
	// Save takes one snapshot.
	Save func(context.Context) error
	// Due reports whether a snapshot is needed before its time. It is asked once a minute, and may be nil.
	Due func(context.Context) bool
	// CatchUp takes the snapshot that Due has asked for.
	CatchUp func(context.Context) error
	// IsBusy reports whether an operation is open, whose soak a snapshot would disturb. It may be nil.
	IsBusy func(context.Context) bool
	Log    *slog.Logger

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
	save := k.Save // also for the retries
	for next := k.Schedule.Next(k.Host, time.Now()); ; {
		k.tell(next, false)
		if err := sleepUntil(ctx, next); err != nil {
			return err
		}
		if failingSince.IsZero() && k.Due != nil && time.Now().Before(next) && k.Due(ctx) {
			next, save = time.Now(), k.CatchUp
		}
		// A clock that was set back makes an earlier time the next one.
		if now := time.Now(); now.Before(next) {
			if t := k.Schedule.Next(k.Host, now); t.Before(next) && failingSince.IsZero() {
				next = t
			}
			continue
		}
		for failingSince.IsZero() && k.IsBusy != nil && time.Since(next) < maxPostponed && k.IsBusy(ctx) {
			if err := sleepUntil(ctx, time.Now().Add(retrySoon)); err != nil {
				return err
			}
		}
		k.tell(next, true)
		err := save(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		next = k.Schedule.Next(k.Host, time.Now())
		if err == nil || errors.Is(err, ErrNoVote) {
			failingSince, save = time.Time{}, k.Save
			continue
		}
		again := time.Now().Add(retryWait(err, failingSince.IsZero()))
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if time.Since(failingSince) < retryFor && again.Before(next) {
			next = again
		} else {
			failingSince, save = time.Time{}, k.Save
		}
		k.Log.Error("snapshot not saved", "err", err, "next", next)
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
