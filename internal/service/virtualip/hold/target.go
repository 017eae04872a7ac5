package hold

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/host/services"
	"suffrage/membership/host"
)

// unitRetryPause is the time before systemd is asked again after a failure.
const unitRetryPause = 5 * time.Second

// Target is a systemd unit that is active while this host has the address. The owner's units that are part
// of it start and stop with it.
type Target struct {
	name string
	log  *slog.Logger
	// job starts or stops the unit, and waits for that. Tests replace it.
	job func(ctx context.Context, start bool) error

	mu      sync.Mutex
	wanted  bool
	active  bool          // a start has begun and did not fail, and no stop has ended after it
	changed chan struct{} // signals that wanted has changed
}

// NewTarget returns the Target for the unit with this name. It does nothing before Run.
func NewTarget(name string, log *slog.Logger) *Target {
	t := &Target{name: name, log: log, changed: make(chan struct{}, 1)}
	t.job = t.runSystemdJob
	return t
}

// Follow sets whether the unit should be active, and reports whether it is in that state already. It does
// not wait: Run starts or stops the unit. A nil Target is always done.
func (t *Target) Follow(active bool) (done bool) {
	if t == nil {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.wanted != active {
		t.wanted = active
		select {
		case t.changed <- struct{}{}:
		default:
		}
	}
	return t.active == active
}

// Run starts and stops the unit as Follow asks, until ctx ends. It retries after a failure, and logs each
// error once.
func (t *Target) Run(ctx context.Context) {
	lastLogged := ""
	for ctx.Err() == nil {
		t.mu.Lock()
		wanted, done := t.wanted, t.active == t.wanted
		t.active = t.active || wanted
		t.mu.Unlock()
		if done {
			select {
			case <-ctx.Done():
			case <-t.changed:
			}
			continue
		}
		err := t.job(ctx, wanted)
		t.mu.Lock()
		if err == nil {
			t.active = wanted
		} else {
			t.active = !wanted
		}
		t.mu.Unlock()
		if err == nil {
			lastLogged = ""
			continue
		}
		if err.Error() != lastLogged && ctx.Err() == nil {
			lastLogged = err.Error()
			t.log.Warn(fmt.Sprintf("cannot start or stop the units that follow the address. If this service lacks the permission, run: %s",
				advice.Sudo("suffrage standby prepare")), "unit", t.name, "err", err)
		}
		poll.Sleep(ctx, unitRetryPause)
	}
}

// runSystemdJob has systemd start or stop the unit, and waits. A stop also waits for all units that are
// part of it.
func (t *Target) runSystemdJob(ctx context.Context, start bool) error {
	job := host.JobStop
	if start {
		job = host.JobStart
	}
	return services.Local().Do(ctx, job, services.AddressTarget(t.name))
}
