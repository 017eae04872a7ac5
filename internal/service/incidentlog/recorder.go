package incidentlog

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/membership"
)

const (
	// The time between two looks is the agent's period, within these bounds.
	minStep, maxStep = 500 * time.Millisecond, 3 * time.Second
	// longGap is a delay between two looks that means that the host slept or hung.
	longGap = 30 * time.Second
)

// Host is what a Recorder sees of its host. Only the methods with a context may wait.
type Host interface {
	// Facts are those of the agent's report about its disk, its symptoms and a shutdown.
	Facts() fitness.Facts
	// Readings judge the disk and the round trips. That takes some time.
	Readings() []fitness.Reading
	// Limits are those of the readings. They replace those in the policy.
	Limits() fitness.Limits
	Etcd() Etcd
	// HasLeader asks this host's etcd.
	HasLeader(context.Context) (bool, error)
	// AskPeers asks the other hosts about their etcd.
	AskPeers(context.Context) Peers
}

// Etcd is what the agent knows about this host's etcd without asking it.
type Etcd struct {
	// Listens: its port accepted the newest ping.
	Listens bool
	// WasLeaderless: its newest metrics showed no leader.
	WasLeaderless bool
	// Restarts counts the starts that no order explains.
	Restarts int
	// Started is when its process began. It is zero if that is unknown.
	Started time.Time
	// SilentPeers counts the hosts that do not answer the agent's pings.
	SilentPeers int
}

// Options are what a Recorder needs.
type Options struct {
	// Name is the host's, and File the path of its record.
	Name, File string
	Host       Host
	Policy     membership.Policy
	// Units run K3s or etcd here. Without one, each restart of etcd counts as an exit, unless an order explains it.
	Units []Unit
	Log   *slog.Logger
}

// Recorder keeps one host's record. Its methods may be called concurrently.
type Recorder struct {
	o    Options
	step time.Duration

	saver saver

	mu      sync.Mutex
	history history
	crashes crashLog
	unsaved error
	last    moments
}

// moments are the times that the watchers share. Each is when that last happened.
type moments struct {
	// resumed: the agent began to look, or did so after a gap. woke: the gap was a sleep of the host.
	resumed, woke time.Time
	// listened: etcd accepted a ping. exited: K3s or etcd ended by itself.
	listened, exited time.Time
}

// New reads the stored record. Call Run after it.
func New(o Options) *Recorder {
	r := &Recorder{o: o, step: min(max(o.Policy.Period.Std(), minStep), maxStep), last: moments{resumed: now()}}
	r.saver = saver{Recorder: r, file: file{path: o.File}}

	stored, err := r.saver.file.load()
	if err == nil {
		r.saver.saved = &stored
	} else {
		stored.Since = now()
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.Log.Warn("cannot read this host's incidents; starting an empty record", "file", o.File, "err", err)
	}

	r.history = history{since: stored.Since, dropped: stored.Dropped, incidents: slices.Clone(stored.List)}
	r.crashes = restoreCrashLog(stored.List)
	return r
}

// now is the wall clock, which also runs while the host sleeps.
func now() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }

// Record returns the incidents of the last two days. It does not wait for the disk.
func (r *Recorder) Record() Record {
	r.mu.Lock()
	defer r.mu.Unlock()

	record := r.history.record(now())
	if r.unsaved != nil {
		record.Unsaved = clip(r.unsaved.Error(), maxText)
	}
	return record
}

// Run records until the context ends, and then saves once more. That can hang with the disk.
func (r *Recorder) Run(ctx context.Context) {
	// The disk, the journal and the other hosts may each hang. None of them must keep the agent from seeing that.
	var jobs sync.WaitGroup
	defer jobs.Wait()
	jobs.Go(func() { r.repeat(ctx, newFindingWatcher(r).look) })
	jobs.Go(func() { r.repeat(ctx, (&quorumWatcher{Recorder: r}).look) })
	jobs.Go(func() { r.repeat(ctx, newExitWatcher(r).look) })
	for _, u := range r.o.Units {
		if u.ReadLog != nil {
			jobs.Go(func() { r.recordCrashes(ctx, u) })
			jobs.Go(func() { r.repeat(ctx, (&startWatcher{Recorder: r, unit: u}).look) })
		}
	}

	r.repeat(ctx, func(context.Context) { r.saver.saveIfDue() })
	r.saver.saveIfChanged(r.Record())
}

func (r *Recorder) repeat(ctx context.Context, job func(context.Context)) {
	for {
		job(ctx)
		if !poll.Sleep(ctx, r.step) {
			return
		}
	}
}

// add records a sign of trouble that has lasted for some time, as far as the agent has watched.
func (r *Recorder) add(seen Incident, lasted time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()

	seen.To = now()
	seen.From = earlier(seen.To, later(seen.To.Add(-lasted), r.last.resumed))
	r.history.add(seen)
}

func (r *Recorder) moments() moments {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// isRecent reports whether less than a span has passed since a time. The zero time is long ago.
func isRecent(t time.Time, span time.Duration) bool { return now().Sub(t).Abs() < span }
