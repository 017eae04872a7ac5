package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/base/rtt"
)

const (
	minDuration = time.Second
	maxDuration = 10 * time.Minute
	minRenew    = 100 * time.Millisecond
)

// Config is the timing of the Lease. E is etcd's election timeout.
type Config struct {
	// Duration is how long a silent holder keeps the Lease: 1s to 10m in whole seconds
	// (Kubernetes has no others), and more than 5s + 6·E + 3·renew. If it is too short, an
	// election is enough to lose the Lease. If it is too long, an operation waits that long
	// after its controller died.
	Duration fitness.Duration `yaml:"duration"`
	// Renew is how often the holder renews the Lease, and how often others look at it. It is
	// also the timeout of one call to the store on a LAN. It is 100ms to a third of Duration.
	// Each renewal writes the whole record with its journal.
	Renew fitness.Duration `yaml:"renew"`
	// ElectionTimeout is E, as the members have it.
	ElectionTimeout fitness.Duration `yaml:"-"`

	Clock Clock        `yaml:"-"` // nil: this machine's
	Log   *slog.Logger `yaml:"-"` // nil: none
}

// DefaultConfig is right for an election timeout of up to 6s. K3s has 5s.
func DefaultConfig() Config {
	return Config{Duration: fitness.Duration(time.Minute), Renew: fitness.Duration(5 * time.Second), ElectionTimeout: fitness.Duration(time.Second)}
}

// Margin is how long before others may take the Lease the holder stops: 5 s + 2·E. That is
// etcd's own timeout for a request, so etcd has finished or dropped the holder's last request
// by then.
func (c Config) Margin() time.Duration { return 5*time.Second + 2*c.ElectionTimeout.Std() }

// Stop is how long a holder goes on after it sent its last good renewal: Duration − Margin.
func (c Config) Stop() time.Duration { return c.Duration.Std() - c.Margin() }

// callTrips is the number of round trips that one call to the store may need. A write in Kubernetes has
// up to three parts: the copy of the journal, the search for an API server, and the write itself.
const callTrips = rtt.Connect + 3*rtt.Quorum

// withCallTimeout limits one call to the store. On a slow link it allows more than Renew, but only
// as much as Duration has to spare: see the worst case in Validate, in which two calls time out.
func (c Config) withCallTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	spare := c.Stop() - 4*c.ElectionTimeout.Std() - 3*c.Renew.Std()
	ctx, cancelLongest := context.WithTimeout(ctx, c.Renew.Std()+spare/2)
	ctx, cancel := rtt.WithTimeout(ctx, c.Renew.Std(), callTrips)
	return ctx, func() { cancel(); cancelLongest() }
}

// Validate returns every problem, each with the key of its setting.
func (c Config) Validate() error {
	d, r, e := c.Duration.Std(), c.Renew.Std(), c.ElectionTimeout.Std()
	var errs []error
	addProblem := func(key, found, allowed string) {
		errs = append(errs, config.Problem{Key: key, Found: found, Allowed: allowed})
	}
	if d < minDuration || d > maxDuration || d%time.Second != 0 {
		addProblem("duration", d.String(), fmt.Sprintf("%v to %v in whole seconds", minDuration, maxDuration))
	}
	if r < minRenew {
		addProblem("renew", r.String(), fmt.Sprintf("at least %v", minRenew))
	}
	if e <= 0 || e > 50*time.Second {
		addProblem("election_timeout", e.String(), "above 0, at most 50s: the members' own")
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	if r >= d/3 {
		addProblem("renew", r.String(), fmt.Sprintf("below a third of duration (%v / 3): one lost renewal must not lose the Lease", d))
	}
	// The worst case: an election begins just after the last good renewal was sent. The next
	// renewal waits for two elections of up to 2·E each, for its own timeout, and for the pause
	// and the read after it. So the holder must last for 4·E + 3·renew.
	if least := c.Margin() + 4*e + 3*r; d <= least {
		addProblem("duration", d.String(), fmt.Sprintf("above %v (5s + 6·election_timeout + 3·renew, with election_timeout %v and renew %v): it must outlast two elections and stop 5s + 2·election_timeout before others may begin", least, e, r))
	}
	return errors.Join(errs...)
}
