// Package symptoms collects the evidence from which status names a cause: whether this host's etcd hangs, pauses or restarts,
// whether its disk stalls, what the kernel is short of, and which links lose packets.
//
// It leaves out what is usual on a busy host, so a healthy host reports nothing.
//
// The requests that show etcd's pauses also give the samples of fitness.Stall.
package symptoms

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/fitness/shortage"
	"suffrage/internal/base/poll"
	"suffrage/internal/host/restarts"
	"suffrage/internal/rules/cause"
)

const (
	// shareSpan is the time that pauses and the load cover. Counts cover two windows, because their events are rare.
	shareSpan   = time.Minute
	minInterval = 200 * time.Millisecond
	// sleepGap is a delay of the agent itself that means that the whole host slept or thrashed.
	sleepGap = 10 * time.Second
)

// Options are what a Watcher needs.
type Options struct {
	// Metrics is the URL of etcd's metrics. Root is the directory above procfs.
	Metrics, Root string
	// Kubelet is the URL of the kubelet's health check, if the host runs K3s.
	Kubelet string
	// RecordStall takes each sample of fitness.Stall.
	RecordStall func(waited time.Duration)
	// Period is the agent's.
	Period time.Duration
	// Now is a clock that runs on while the host sleeps.
	Now func() time.Time
	// Unit is the unit of systemd that runs etcd. It may be empty.
	Unit string
	// Restarts counts the automatic restarts of etcd's unit. It may be nil.
	Restarts restarts.Source
}

// Watcher follows one host. Its methods may be called concurrently.
type Watcher struct {
	o              Options
	began          time.Time
	interval, span time.Duration

	mu      sync.Mutex
	process processLog
	metrics metricsLog
	load    fitness.Load
	links   map[string]*Link
	lost    map[string]time.Duration // by the peer that says so
}

// New returns a Watcher. Call Run after it.
func New(o Options) *Watcher {
	return &Watcher{o: o, began: o.Now(), interval: max(o.Period, minInterval), span: max(fitness.Whole*o.Period, shareSpan),
		links: map[string]*Link{}, lost: map[string]time.Duration{}}
}

// Run watches until the context ends. It passes the symptoms to publish once a period, or nil if there are none.
func (w *Watcher) Run(ctx context.Context, publish func(*fitness.Symptoms)) {
	ping, unit := newProcessPing(w.o.Metrics), unitWatcher{source: w.o.Restarts}
	meter := loadMeter{root: w.o.Root, unit: w.o.Unit, now: w.o.Now, span: w.span}
	defer ping.close()
	moments, stalls := newMoments(w.interval), stallMeter{record: w.o.RecordStall}
	if w.o.Kubelet != "" {
		stalls.kubelet = newProcessPing(w.o.Kubelet)
		defer stalls.kubelet.close()
	}
	for last, lastAwake := w.o.Now(), time.Now(); ; {
		wait := moments.untilNext()
		due := w.o.Now().Add(wait)
		if !poll.Sleep(ctx, wait) {
			return
		}
		now := w.o.Now()
		late := now.Sub(last) - wait
		slept := now.Sub(last) - time.Since(lastAwake) // Go's clock stands still while the host sleeps
		last, lastAwake = now, time.Now()

		if late >= cause.HangTime.Duration() { // etcd may have stood still with the agent
			ping.close()
		}
		if late >= sleepGap {
			meter.resume(slept >= time.Second)
		}
		waits := moments.takePassed(w.takeLostTime())
		answer := ping.check(ctx)
		stalls.measure(ctx, answer, waits)
		both := pingResult{answer.state, max(answer.waited, now.Sub(due))}
		load, crashes := meter.measure(ctx, both, ping.found), unit.countNew(ctx, now, answer)
		if answer.state == answered && meter.isPauseShared() {
			answer = both
		}

		w.mu.Lock()
		w.process.record(now, answer, crashes)
		w.metrics.notePause(max(late, answer.waited))
		w.load = load
		w.mu.Unlock()
		publish(w.summarize(now))
	}
}

// summarize also drops the events that have grown too old.
func (w *Watcher) summarize(now time.Time) *fitness.Symptoms {
	w.mu.Lock()
	defer w.mu.Unlock()
	oldest := now.Add(-w.span)
	s := fitness.Symptoms{Restarts: w.process.countRestarts(oldest), Stalls: w.metrics.listStalls(oldest), Losses: w.listLosses(oldest)}
	w.process.describePauses(&s, now.Add(-max(shareSpan, minPings*w.interval)))
	if w.process.newest.state == answered {
		s.Leaderless = fitness.Duration(w.metrics.leaderless.Truncate(time.Second))
	}

	mayHaveBeenKilled := s.Restarts > 0 && w.load.MemoryUsed > 0
	if s.LongestPause > 0 || cause.IsShortage(w.load) || mayHaveBeenKilled {
		s.Load = w.load
	}
	if isStandby := w.process.seen.Before(oldest) && s.Restarts == 0; isStandby {
		s = standbySymptoms(w.load)
	}
	if reflect.ValueOf(s).IsZero() {
		return nil
	}
	s.Span = fitness.Duration(min(now.Sub(w.began), w.span).Round(time.Second))
	return &s
}

// standbySymptoms returns what a host without etcd reports: only a lack of memory, which speaks against a vote.
func standbySymptoms(l fitness.Load) fitness.Symptoms {
	if !shortage.ThreatensEtcd(l) {
		return fitness.Symptoms{}
	}
	return fitness.Symptoms{Load: l}
}

// timeline is a list of events, the oldest first.
type timeline[T any] []event[T]

type event[T any] struct {
	at    time.Time
	value T
}

func (t *timeline[T]) add(at time.Time, value T) { *t = append(*t, event[T]{at, value}) }

// keepFrom drops the older events, and returns the rest.
func (t *timeline[T]) keepFrom(oldest time.Time) timeline[T] {
	*t = slices.DeleteFunc(*t, func(e event[T]) bool { return e.at.Before(oldest) })
	return *t
}

func sum(t timeline[int]) (total int) {
	for _, e := range t {
		total += e.value
	}
	return total
}
