package notify

import (
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/event"
)

// Step is the unit of all times in this package. They are written for a step of one minute, and a fleet that
// samples faster than by default has a shorter one.
type Step time.Duration

// StepFor returns the step for the time that a window of samples takes.
func StepFor(window time.Duration) Step { return Step(min(window/5, time.Minute)) }

// Round returns the time between two rounds of a notifier.
func (s Step) Round() time.Duration { return s.times(1) / roundsPerStep }

func (s Step) times(n int) time.Duration { return time.Duration(s) * time.Duration(n) }

// timing has the steps for which a problem must last before it is reported, and be absent before it is over.
var timing = map[event.Kind]struct{ lasts, absent int }{
	event.QuorumLost:      {1, 1}, // longer than an election, or a stall of Wi-Fi
	event.WritesFail:      {1, 1},
	event.TwoClusters:     {1, 1},
	event.VoterGone:       {5, 1},  // longer than a reboot
	event.VoterUnfit:      {0, 10}, // it has lasted a whole window already
	event.ReadsSlow:       {5, 10},
	event.ControllerGone:  {5, 1},
	event.StateUnreadable: {5, 1},
	event.SpaceLow:        {5, 1},
	event.OwnerNeeded:     {30, 10}, // the owner may be at work right now
	event.BackupFailed:    {30, 10}, // longer than the agent's own retries
	event.RenewalFailed:   {30, 10},

	event.K3sCrashes:       {2, 5}, // after a lost quorum, and before a silent voter
	event.K3sWouldNotStart: {5, 5}, // longer than an edit of K3s's settings
}

// mildLasts is the steps for which a mild problem must last.
const mildLasts = 30

// delayFor is how long a problem must last before it is reported.
func (s Step) delayFor(p event.Notice) time.Duration {
	if p.Mild {
		return s.times(mildLasts)
	}
	return s.times(timing[p.Kind].lasts)
}

// quietFor is how long a problem must be absent before it is over. That grows eightfold each time the problem comes
// back, up to half a day. So a laptop that sleeps every hour stays one problem.
func (s Step) quietFor(e Entry) time.Duration {
	return s.times(min(timing[e.Kind].absent<<(3*min(max(e.Repeats, 0), 4)), 12*60))
}

// Tracker decides when a problem is worth a message, and when it is over. It uses no clock.
type Tracker struct {
	Step Step
	// present and absent tell since when each round has shown a problem, or ruled it out.
	present, absent map[event.ID]time.Time
}

// Take adds the messages of one round to the ledger. alone means that no other host answered.
func (t *Tracker) Take(l *Ledger, f event.Findings, now time.Time, alone bool) {
	t.open(l, f, now, alone)
	t.close(l, f, now)
	for _, n := range f.News[max(0, len(f.News)-maxEntries/4):] {
		if l.find(n.ID) == nil {
			l.put(newEntry(n), now)
		}
	}
	l.trim(now)
}

// watch notes since when each problem has lasted. It adds no message.
func (t *Tracker) watch(problems []event.Notice, now time.Time) {
	present := map[event.ID]time.Time{}
	for _, p := range problems {
		present[p.ID] = sinceWhen(t.present, p.ID, now)
	}
	t.present = present
}

func (t *Tracker) open(l *Ledger, f event.Findings, now time.Time, alone bool) {
	t.watch(f.Problems, now)

	isKnown := func(id event.ID) bool {
		e := l.find(id)
		return e != nil && e.isOpen() && f.Shows(id)
	}

	for _, p := range f.Problems {
		// A covered problem has to outlast its cover by its own time, because the two rarely end in the same round.
		if slices.ContainsFunc(p.CoveredBy, isKnown) {
			t.present[p.ID] = now
			continue
		}

		since := t.present[p.ID]
		old := l.find(p.ID)
		if now.Sub(since) < t.Step.delayFor(p) || old != nil && old.isOpen() || l.countOpen() >= maxEntries/2 {
			continue
		}
		e := newEntry(p)
		e.Began, e.Unconfirmed = since.UTC(), alone
		if old != nil && since.Sub(old.Ended) < t.Step.times(24*60) {
			e.Repeats = old.Repeats + 1
		}
		l.put(e, now)
	}
}

func (t *Tracker) close(l *Ledger, f event.Findings, now time.Time) {
	absent := map[event.ID]time.Time{}
	var over []Entry
	for i, e := range *l {
		if !e.isOpen() {
			continue
		}
		if now.Sub(e.Seen) > keepFor/7 { // seldom, because every change is written to disk
			(*l)[i].Seen = now.UTC()
		}
		if !f.RulesOut(e.id()) {
			continue
		}
		since := sinceWhen(t.absent, e.id(), now)
		if absent[e.id()] = since; now.Sub(since) >= t.Step.quietFor(e) {
			e.Ended = since.UTC()
			over = append(over, e)
		}
	}
	for _, e := range over {
		e.Next, e.NextAdvice = clipText(advice.From(advice.Sudo("suffrage status")))
		if e.Unconfirmed = false; e.Delivered { // otherwise one message has to tell it all
			e.Text, e.TextAdvice = "", nil
		}
		l.put(e, now)
	}
	t.absent = absent
}

func sinceWhen(times map[event.ID]time.Time, id event.ID, now time.Time) time.Time {
	if since, known := times[id]; known {
		return since
	}
	return now
}

func newEntry(n event.Notice) Entry {
	e := Entry{Kind: n.Kind, Key: n.Key, Title: text.Clip(n.Title, maxTitle)}
	e.Text, e.TextAdvice = clipText(n.Text)
	e.Next, e.NextAdvice = clipText(n.Next)
	return e
}

// clipText returns the two forms in which a ledger stores a text. One that is too long keeps only its plain form.
func clipText(t advice.Text) (string, advice.Text) {
	clipped := text.Clip(t.Plain(), maxText)
	return clipped, t.Or(clipped).OmitIfWords()
}
