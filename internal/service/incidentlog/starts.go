package incidentlog

import (
	"context"
	"slices"
	"time"

	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/incident"
)

// lastBootTime is how far back the agent looks for the end of the previous boot.
const lastBootTime = time.Hour

// startWatcher records a start of K3s that does not end. Its process lives and its etcd may serve, so no other watcher sees that.
type startWatcher struct {
	*Recorder
	unit  Unit
	asked time.Time
	// isLong is true if the last answer had a long start.
	isLong bool
	// log is what the journal has said, and read is when.
	log  incident.Past
	read time.Time
}

func (w *startWatcher) look(ctx context.Context) {
	if !w.isLong && isRecent(w.asked, countEvery*w.step) {
		return
	}
	w.asked = now()

	limited, cancel := context.WithTimeout(ctx, unitTimeout)
	starting, err := w.unit.Starting(limited)
	cancel()

	// The wait for a quorum is an incident of its own.
	w.isLong = err == nil && starting >= incident.LongStart && !w.o.Host.Etcd().WasLeaderless
	if !w.isLong {
		return
	}

	if !isRecent(w.read, incident.LongStart) {
		w.log, w.read = w.unit.ReadLog(ctx, now().Add(-incident.Recent)), now()
	}

	server := &cause.Server{Name: w.o.Name, Now: now(), Starting: cause.MillisOf(starting),
		LastError: w.log.LastError, LastErrorAt: w.log.LastErrorAt, LastCause: cause.Cause(w.log.LastCause), Quote: w.log.LastQuote}

	// A known cause comes first, and the finding about the start has the figures.
	if found := cause.Find(cause.Evidence{Server: server}); len(found) > 0 {
		first, last := found[0], found[len(found)-1]
		w.add(Incident{Cause: first.Cause, Summary: first.Summary, Evidence: last.Evidence, severity: starting.Seconds()}, starting)
	}
}

// recordCrashes records a host that keeps going down. The agent goes down with it, so only the journal can tell.
func (r *Recorder) recordCrashes(ctx context.Context, u Unit) {
	isCrash := func(i incident.Incident) bool { return i.Kind == incident.HostDown }

	// A host that was shut down is spared the reading of two days.
	if recent := u.ReadLog(ctx, now().Add(-lastBootTime)); recent.PowerCut.IsZero() && !slices.ContainsFunc(recent.Incidents, isCrash) {
		return
	}

	all := u.ReadLog(ctx, time.Time{}).Incidents
	i := slices.IndexFunc(all, isCrash)
	if i < 0 {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.add(Incident{
		From: all[i].Time.UTC().Truncate(time.Millisecond), To: all[i].Until.UTC().Truncate(time.Millisecond),
		Cause: cause.HostDown, Summary: cause.HostDown.Summary(r.o.Name), Evidence: "Two or more boots ended without a shutdown.",
	})
}
