// Package crashloop notices that K3s keeps crashing on this host. Nothing else shows that reliably: its etcd may answer
// between the crashes, and its Node may stay Ready.
package crashloop

import (
	"context"
	"fmt"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/host/journal"
	"suffrage/internal/host/restarts"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
	"suffrage/internal/rules/incident"
)

const (
	// A loop is loopRestarts restarts within loopWindow.
	loopRestarts = 3
	loopWindow   = 10 * time.Minute
	// A loop has ended once K3s has run for as long as those restarts took, within these bounds.
	minCalm = 30 * time.Second
	maxCalm = loopWindow / (loopRestarts - 1)
	// logTimeout keeps a slow journal from delaying the report.
	logTimeout = 2 * time.Second
)

// Unit is K3s's server or agent, under systemd or in a container.
type Unit interface {
	// Restarts counts the automatic restarts. The count may begin again at any time. A unit is active unless it is stopped.
	Restarts(ctx context.Context) (count int, active bool, err error)
	K3sUnit(ctx context.Context) (k3sconfig.Unit, error)
	Log(ctx context.Context, since time.Time) (string, error)
}

// Watcher follows the restarts of one unit. It is for one goroutine.
type Watcher struct {
	Unit Unit
	// Host is this host's name, Name that of the unit, and ConfigDir the folder of K3s's drop-ins.
	Host, Name, ConfigDir string
	// Journal is journal.Read, or nil in a container.
	Journal func(context.Context, journal.Query) incident.Past

	counter  restarts.Counter
	read     time.Time   // when the counter was read
	restarts []time.Time // the newest ones, at most loopRestarts
}

// Problems returns one problem while the unit keeps crashing. Call it about twice a minute. A unit that cannot be read
// counts as stopped: a host need not have both units, and other probes report a silent systemd.
func (w *Watcher) Problems(ctx context.Context) ([]fitness.K3sProblem, error) {
	reading, err := w.counter.Read(ctx, w.Unit.Restarts)
	if err != nil {
		return nil, nil
	}
	w.record(reading)
	if !w.isLooping() {
		return nil, nil
	}
	name := strings.TrimSuffix(w.Name, ".service")
	text := fmt.Sprintf("%s keeps crashing on %s (%d restarts)", name, w.Host, reading.Total)
	if cause := w.readLastError(ctx); cause != "" {
		text += "; its last error: " + cause
	}
	next := advice.Textf("find the cause %s", advice.Sudo("journalctl -e -u %s", name).On(w.Host))
	return []fitness.K3sProblem{{Code: distro.K3sCrashing, FailsStart: true, Text: text, Next: next.String()}}, nil
}

// record spreads new restarts evenly over the time since the last call. Those before the first call may be months old.
func (w *Watcher) record(r restarts.Reading) {
	now := time.Now()
	if !r.Continues {
		w.restarts = nil
	}
	for later := min(r.New, loopRestarts) - 1; later >= 0; later-- {
		w.restarts = append(w.restarts, now.Add(-now.Sub(w.read)/time.Duration(r.New)*time.Duration(later)))
	}
	w.read, w.restarts = now, w.restarts[max(0, len(w.restarts)-loopRestarts):]
}

func (w *Watcher) isLooping() bool {
	if len(w.restarts) < loopRestarts {
		return false
	}
	last := w.restarts[loopRestarts-1]
	took := last.Sub(w.restarts[0])
	return took <= loopWindow && w.read.Sub(last) < min(max(took, minCalm), maxCalm)
}

// readLastError returns "" if the settings cannot be read, because their secrets could then not be removed.
func (w *Watcher) readLastError(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	settings, err := w.readSettings(ctx)
	if err != nil {
		return ""
	}
	log, err := w.Unit.Log(ctx, w.restarts[0].Add(-minCalm)) // a restart is noticed some time after its crash
	if err != nil {
		return ""
	}
	return settings.LastError(log)
}

func (w *Watcher) readSettings(ctx context.Context) (k3sconfig.Settings, error) {
	unit, err := w.Unit.K3sUnit(ctx)
	if err != nil {
		return nil, err
	}
	return unit.Settings(w.ConfigDir)
}
