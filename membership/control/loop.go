package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/reuse"
	"suffrage/internal/rules/event"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// Loop decides once a round while its controller leads. It logs the lasting changes, and keeps
// the inputs of every changed decision in a directory of limited size. It also has metrics, and
// the newest decision for anybody who asks.
type Loop struct {
	Gatherer *Gatherer
	// Round is the time between the starts of two rounds.
	Round    time.Duration
	Recorder *Recorder // nil keeps nothing
	Timeline *Timeline // nil keeps none
	Metrics  *Metrics
	Log      *slog.Logger
	// Publish gets every round; it may be nil. It must not block.
	Publish func(membership.Inputs, membership.Decision)
	// PublishMark gets each change of a mark, from another goroutine. It may be nil, and must not block.
	PublishMark func(event.Event)

	// Acting is nil for a loop that only reports.
	Acting *Acting

	// Blocked is why this controller cannot take part in the election, or nil.
	Blocked atomic.Pointer[Blocked]
	// Rollout is the newest rollout, for metrics and events, or nil.
	Rollout atomic.Pointer[rollout.Rollout]

	decisionKey string // of the previous decision
	// decisionLogged is when the log last had the decision.
	decisionLogged time.Time
	// pinAdviceLogged is the pinAdvice of that decision.
	pinAdviceLogged string
	events          event.Stream
	outageSince     time.Time // since when the API server has not answered; zero while it answers
	leads           atomic.Bool
	last            atomic.Pointer[State]
	leaseWaitBegan  atomic.Pointer[time.Time] // nil unless it waits for the Lease

	// The records that are written while the rounds go on.
	ages            chan membership.Previous
	spells          chan []Spell
	silence         chan SilenceRecord
	marks           chan roundMarks
	inputs, moments *writeQueue
}

// Blocked says why a controller cannot take part in the election.
type Blocked struct {
	Alarm string // the alarm of etcd that is the reason, such as NOSPACE, or "other"
	What  string // the reason in a sentence
}

// State is the newest round.
type State struct {
	Inputs   membership.Inputs
	Decision membership.Decision
	Took     time.Duration
	// Series gives copies of what a host's agent has reported so far.
	Series func(host string) []fitness.Series
}

// Leading reports whether Run is running.
func (l *Loop) Leading() bool { return l.leads.Load() }

// Last is the newest round, or nil before the first one has ended.
func (l *Loop) Last() *State { return l.last.Load() }

// Run decides until the context ends, or until another controller has to lead.
func (l *Loop) Run(ctx context.Context) error {
	l.decisionKey, l.events, l.outageSince = "", event.Stream{}, time.Time{}
	if l.Timeline != nil {
		l.Timeline.Begin() // another controller may have led meanwhile
	}
	stopWriters := l.startRecordWriters(ctx)
	defer stopWriters()
	l.leads.Store(true)
	defer func() {
		l.leads.Store(false)
		l.last.Store(nil)
	}()
	tick := time.NewTicker(l.Round)
	defer tick.Stop()
	// These rounds change nothing. Those under the Lease decide again, on new connections and a new list of the Nodes.
	routine, closeKept := reuse.Allow(ctx)
	defer closeKept()
	reader := newRoutineReader(l.Gatherer.Book, l.Log)
	defer reader.reset()
	for {
		open := l.peekOperation(ctx)
		in, d, err := l.gatherAndDecide(routine, reader.choose(open, l.Rollout.Load()), open, nil)
		if err != nil {
			return err
		}
		reader.note(in.View)
		l.expireHeldRequest(ctx, in.Now)

		if purpose := l.leasePurpose(in, d); purpose != "" {
			reader.reset() // no later round may see the Nodes as they were before the change
			if err := l.actUnderLease(ctx, purpose); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// startRecordWriters starts the goroutines that save the records of the rounds, so that no round waits
// for etcd or the disk. It returns the function that stops them.
func (l *Loop) startRecordWriters(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	l.ages, l.spells = make(chan membership.Previous, 1), make(chan []Spell, 1)
	l.marks, l.silence = make(chan roundMarks, 1), make(chan SilenceRecord, 1)
	var saving sync.WaitGroup
	saving.Go(func() {
		saveNewest(ctx, l, l.ages, l.Gatherer.Book.Remember, "cannot save the age of the decision in etcd; retrying")
	})
	if b, ok := l.Gatherer.Book.(SpellBook); ok {
		saving.Go(func() { saveNewest(ctx, l, l.spells, b.SaveSpells, "cannot save the hosts' spells in etcd; retrying") })
	}
	if b, ok := l.Gatherer.Book.(SilenceBook); ok {
		saving.Go(func() {
			saveNewest(ctx, l, l.silence, b.SaveSilence, "cannot save the record of silent hosts in etcd; retrying")
		})
	}
	if b, ok := l.Gatherer.Book.(markBook); ok {
		trail := &markTrail{loop: l, book: b}
		saving.Go(func() { saveNewest(ctx, l, l.marks, trail.follow, "cannot record a changed mark in etcd; retrying") })
	}
	// A decision stands without its record. But the owner has to know that records are missing.
	failed := func(what string) func(error) {
		return func(err error) {
			l.Metrics.recordFailures.Inc()
			l.Log.Error(what, "err", err)
		}
	}
	l.inputs, l.moments = newWriteQueue(failed("inputs of the decision not kept")), newWriteQueue(failed("timeline not kept"))
	return func() {
		cancel()
		saving.Wait()
		l.inputs.flushAndClose()
		l.moments.flushAndClose()
	}
}

// peekOperation reads the open operation without the Lease. It returns nil for a loop that only reports.
// A failed read is only logged, because the loop reads the journal again before it acts.
func (l *Loop) peekOperation(ctx context.Context) *membership.Operation {
	if l.Acting == nil {
		return nil
	}
	open, err := l.Acting.Peek(ctx)
	if err != nil && ctx.Err() == nil {
		l.Log.Warn("the open operation cannot be read", "err", err)
	}
	return open
}

// gatherAndDecide gathers the inputs and decides. It publishes, logs and records the decision, but does
// not act on it. o is the operator while the Lease is held, and nil otherwise. The error is ErrAway if
// another controller has to lead.
func (l *Loop) gatherAndDecide(
	ctx context.Context, read readBook, open *membership.Operation, o *Operator,
) (membership.Inputs, membership.Decision, error) {
	began := time.Now()
	l.Gatherer.open, l.Gatherer.leads = open, true
	in, err := l.Gatherer.gatherWith(ctx, read)
	if err != nil {
		return in, membership.Decision{}, fmt.Errorf("control: round ended: %w", err)
	}
	in.Open = open
	if o != nil {
		in.Term, in.Failed, in.Drained = o.Journal.Term(), o.Failed, o.Drained
	}
	d := l.Gatherer.Decide(ctx, &in)
	if p := l.Gatherer.Remember(d); p != nil {
		replaceWaiting(l.ages, *p)
	}
	if all, changed := l.Gatherer.spells.takeUnsaved(); changed {
		replaceWaiting(l.spells, all)
	}
	if r, isDue := l.Gatherer.silence.TakeUnsaved(); isDue {
		replaceWaiting(l.silence, r)
	}
	took := time.Since(began)
	l.last.Store(&State{in, d, took, l.Gatherer.Series})
	if l.Publish != nil {
		l.Publish(in, d)
	}
	if marks := l.Gatherer.newestMarks; len(marks.byHost) > 0 {
		replaceWaiting(l.marks, marks)
	}
	l.Metrics.countRound(d, took)
	if k := d.Key() + d.LeaderKey(); k != l.decisionKey {
		l.decisionKey = k
		l.Metrics.changes.Inc()
		if l.Recorder != nil {
			l.inputs.enqueue(func() error { return l.Recorder.Keep(in, d) })
		}
	}
	l.LogEvents(in, d)
	if l.Timeline != nil {
		l.moments.enqueue(func() error { return l.Timeline.Note(in, d) })
	}
	return in, d, l.checkAPIServerOutage(in)
}

// maxAPIServerOutage is how long a leading controller's API server may be silent before the controller
// resigns. A server that restarts is back by then.
const maxAPIServerOutage = time.Minute

// ErrAway ends a leader whose API server does not answer, as on a host whose K3s is etcd-only.
// The leader cannot read the owner's marks then, so it decides nothing. But its election is in
// etcd, which still works. So it would keep out a controller that can do better.
var ErrAway = errors.New("control: the API server has not served this controller for a minute; another controller has to lead")

// checkAPIServerOutage returns ErrAway if this controller's API server has been silent for too long and
// another controller waits to lead. The caller of Run makes sure that this one does not lead again at
// once, and that two controllers without an API server do not take turns for ever
// (internal/daemon/leader.go).
func (l *Loop) checkAPIServerOutage(in membership.Inputs) error {
	if l.Acting == nil || l.Acting.Away == nil || !l.Acting.Away(l.Gatherer.bookErr) {
		l.outageSince = time.Time{}
		return nil
	}
	if l.outageSince.IsZero() {
		l.outageSince = time.Now()
	}
	anotherWaits := slices.ContainsFunc(in.Controllers, func(host string) bool { return host != l.Acting.Host })
	if !anotherWaits || time.Since(l.outageSince) < maxAPIServerOutage {
		return nil
	}
	return ErrAway
}
