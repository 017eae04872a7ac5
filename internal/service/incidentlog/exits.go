package incidentlog

import (
	"cmp"
	"context"
	"time"

	"suffrage/internal/host/restarts"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/incident"
)

const (
	// countEvery is the number of looks from one question to a unit to the next. Each look asks while etcd has just vanished.
	countEvery = 10
	// lookBack is how far back an exit can be when it is counted.
	lookBack = 90 * time.Second
	// explainGap is the time between two reads of the log in a crash loop.
	explainGap = 30 * time.Second
	// unitTimeout limits a question to systemd.
	unitTimeout = 5 * time.Second
)

// exitCauses can end K3s, the likeliest first. A disk or link that is only slow does not.
var exitCauses = []cause.Cause{cause.DiskFull, cause.Memory, cause.DiskStalls, cause.CutOff, cause.NoQuorum, cause.Processor, cause.Hangs}

// Unit is a unit that runs K3s or etcd.
type Unit struct {
	// Program is "K3s" or "etcd".
	Program string
	// RunsEtcd is false for K3s's agent. The exits of a unit that runs etcd are the host's crashes.
	RunsEtcd bool
	// Restarts counts only the automatic ones. So a stop or a restart by somebody's order is no exit.
	Restarts restarts.Source
	// Explain returns what the log says about the newest exit after a time, or the zero value. It may be nil.
	Explain func(ctx context.Context, since time.Time) incident.Incident
	// Starting returns for how long its process has run without becoming ready, or 0. ReadLog reads its journal from a time on, or for
	// two days if that is zero. Both are nil in a container, and for etcd.
	Starting func(context.Context) (time.Duration, error)
	ReadLog  func(ctx context.Context, since time.Time) incident.Past
}

// exitWatcher records the exits of K3s or etcd.
type exitWatcher struct {
	*Recorder
	units    []Unit
	counters []restarts.Counter
	counted  time.Time
	// logged is what the log has said, and explained is when.
	logged    incident.Incident
	explained time.Time
	// vanished is when etcd last stopped listening.
	vanished time.Time
	listens  bool
}

func newExitWatcher(r *Recorder) *exitWatcher {
	units := r.o.Units
	if len(units) == 0 {
		countStarts := func(context.Context) (int, bool, error) { return r.o.Host.Etcd().Restarts, true, nil }
		units = []Unit{{Program: "etcd", Restarts: countStarts}}
	}
	return &exitWatcher{Recorder: r, units: units, counters: make([]restarts.Counter, len(units))}
}

func (w *exitWatcher) look(ctx context.Context) {
	listens := w.o.Host.Etcd().Listens
	if w.listens && !listens {
		w.vanished = now()
	}
	w.listens = listens

	if isRecent(w.counted, countEvery*w.step) && !isRecent(w.vanished, doubtTime) {
		return
	}
	w.counted = now()

	for i, u := range w.units {
		reading, err := readCounter(ctx, u, &w.counters[i])
		if err != nil { // the next look asks again
			continue
		}
		if u.RunsEtcd {
			w.noteReading(reading)
		}
		if reading.New > 0 {
			w.record(ctx, u, reading.New)
		}
	}
}

// readCounter returns what has happened since the last answer. It keeps errors from the counter, because systemd may hang with
// the disk that ends K3s.
func readCounter(ctx context.Context, u Unit, counter *restarts.Counter) (restarts.Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()

	total, active, err := u.Restarts(ctx)
	if err != nil {
		return restarts.Reading{}, err
	}
	return counter.Read(ctx, func(context.Context) (int, bool, error) { return total, active, nil })
}

func (w *exitWatcher) record(ctx context.Context, u Unit, count int) {
	// systemd counts an exit only when it starts the unit again, some seconds later.
	at, last := now(), w.moments()
	if isRecent(w.vanished, lookBack) && w.vanished.After(last.exited) {
		at = w.vanished
	}

	w.mu.Lock()
	w.last.exited = now()
	w.mu.Unlock()

	if u.Explain != nil && !isRecent(w.explained, explainGap) {
		w.logged, w.explained = u.Explain(ctx, now().Add(-lookBack)), now()
		at = cmp.Or(w.logged.Until, at).UTC().Truncate(time.Millisecond)
	}

	logged := w.logged
	hasJustWoken := at.Sub(last.woke).Abs() < exitReach
	if hasJustWoken && logged.Cause == "" && !logged.HasOwnReason() {
		logged = logged.AfterSleep()
	}

	e := exit{mayJoin: listPossibleCauses(logged), Incident: Incident{
		From: at, To: at, Cause: cmp.Or(cause.Cause(logged.Cause), cause.Restarts), Summary: logged.DescribeExitOn(u.Program, w.o.Name),
		Exits: &Exits{Program: u.Program, Count: count, First: at, Last: at, Error: logged.Reason, Quote: logged.DescribeQuote()},
	}}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.history.exits = append(w.history.exits, e)
	if u.RunsEtcd && e.Cause != sleepCause {
		w.crashes.add(at, count)
	}
}

// listPossibleCauses returns what the agent's own findings can add to the log.
func listPossibleCauses(logged incident.Incident) []cause.Cause {
	switch {
	case cause.Cause(logged.Cause) == cause.NoQuorum: // the log cannot tell whether the others had one
		return []cause.Cause{cause.CutOff}
	case logged.Cause != "" || logged.HasOwnReason():
		return nil
	}
	return exitCauses
}
