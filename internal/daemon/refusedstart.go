package daemon

import (
	"context"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/journal"

	"suffrage/internal/base/poll"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/machine"
	"suffrage/membership/host"
)

const (
	// refusalInterval is about the time that an owner needs to open the journal after a failed start.
	refusalInterval = 4 * time.Second
	refusalTimeout  = 20 * time.Second
	// bootSpread is how far apart the starts of K3s's two units can be at a boot.
	bootSpread = 3 * refusalInterval
)

// refusalLogger writes to the journal of K3s's unit why the fence has refused its start. The fence is an assertion,
// which fails before any command of that unit can say so.
type refusalLogger struct {
	k3s fencedK3s
	// write adds a text to a unit's journal.
	write func(unit, text string) error
	log   *slog.Logger
}

// fencedK3s is the unit of K3s that the fence refuses.
type fencedK3s interface {
	// LastRefusal returns the unit, and when its latest start was refused. The time is zero if it was not.
	LastRefusal(context.Context) (unit string, at time.Time)
	// Started returns when K3s began to run in its other unit. The time is zero if it does not run.
	Started(context.Context) time.Time
	Explain(context.Context) (string, error)
}

// Run explains each refused start once, until the context ends. It says nothing of a sound boot.
func (l refusalLogger) Run(ctx context.Context) {
	var explained time.Time
	for began := time.Now(); ; {
		if unit, at := l.k3s.LastRefusal(ctx); !at.IsZero() && !at.Equal(explained) {
			mayBeOfBoot := explained.IsZero() && at.Before(began.Add(refusalInterval))
			if !mayBeOfBoot || !l.isPartOfBoot(ctx, at) {
				l.explain(ctx, unit)
			}
			explained = at
		}
		if !poll.Sleep(ctx, refusalInterval) {
			return
		}
	}
}

// isPartOfBoot reports whether K3s has started in its present role together with the refused unit. A boot starts both units.
func (l refusalLogger) isPartOfBoot(ctx context.Context, refused time.Time) bool {
	started := l.k3s.Started(ctx)
	for waited := time.Duration(0); started.IsZero() && waited < bootSpread && poll.Sleep(ctx, refusalInterval); waited += refusalInterval {
		started = l.k3s.Started(ctx)
	}
	return started.After(refused.Add(-bootSpread))
}

func (l refusalLogger) explain(ctx context.Context, unit string) {
	ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()

	text, err := l.k3s.Explain(ctx)
	if err == nil {
		err = l.write(unit, text)
	}
	if err != nil {
		l.log.Warn("the fence has refused a start of K3s, and its journal does not say why", "unit", unit, "err", err)
	}
}

// writeToUnitJournal uses a field that "journalctl -u" matches in the messages of root (systemd.journal-fields(7)).
func writeToUnitJournal(unit, text string) error {
	return journal.Send(text, journal.PriNotice, map[string]string{"OBJECT_SYSTEMD_UNIT": unit, "SYSLOG_IDENTIFIER": "suffrage"})
}

// localFencedK3s is the fencedK3s of this host.
type localFencedK3s struct {
	s    settings.Settings
	here standby.Host
}

// LastRefusal takes a unit that cannot be read for one that was not refused. Other checks report that.
func (k localFencedK3s) LastRefusal(ctx context.Context) (unit string, at time.Time) {
	unit = k.here.FencedUnit()
	if unit == "" {
		return "", at
	}
	f, err := k.here.Systemd.File(ctx, host.Systemd{Name: unit})
	if err != nil {
		return "", at
	}
	return unit, f.Refused
}

// Started takes a unit that cannot be read for one that does not run.
func (k localFencedK3s) Started(ctx context.Context) time.Time {
	started, _ := k.here.K3sStarted(ctx)
	return started
}

// Explain asks the hosts of the present list.
func (k localFencedK3s) Explain(ctx context.Context) (string, error) {
	roster, err := k.s.HostList().Load()
	if err != nil {
		return "", err
	}
	h := machine.NewStandby(k.s, roster)
	h.FetchCA = guest.FetchCA
	return h.ExplainFencedUnit(ctx)
}
