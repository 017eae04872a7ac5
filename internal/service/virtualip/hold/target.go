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

// Target is a unit of systemd that is active while this host has the address. What belongs to it starts
// and stops with it.
type Target struct {
	name string
	log  *slog.Logger
	// job waits until the unit was started or stopped.
	job func(ctx context.Context, start bool) error

	mu      sync.Mutex
	wanted  bool
	active  bool          // a start has begun and did not fail, and no stop has ended after it
	changed chan struct{} // wanted changed
}

// NewTarget is for one unit. It does nothing before Run.
func NewTarget(name string, log *slog.Logger) *Target {
	t := &Target{name: name, log: log, changed: make(chan struct{}, 1)}
	t.job = t.runSystemdJob
	return t
}

// Follow says whether the unit has to be active, and reports whether it is so already.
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

// Run starts and stops the unit until ctx ends.
func (t *Target) Run(ctx context.Context) {
	said := ""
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
		t.active = wanted == (err == nil)
		t.mu.Unlock()
		if err == nil {
			said = ""
			continue
		}
		if err.Error() != said && ctx.Err() == nil {
			said = err.Error()
			t.log.Warn(fmt.Sprintf("systemd does not start or stop what belongs to the address. If this service lacks the permission, run: %s",
				advice.Sudo("suffrage standby prepare")), "unit", t.name, "err", err)
		}
		poll.Sleep(ctx, unitRetryPause)
	}
}

// runSystemdJob has systemd start or stop the unit. A stop waits for all that belongs to it.
func (t *Target) runSystemdJob(ctx context.Context, start bool) error {
	job := host.JobStop
	if start {
		job = host.JobStart
	}
	return services.LocalManager().Do(ctx, job, t.name)
}
