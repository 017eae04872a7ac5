package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// Many disks are fast while idle, and slow under etcd. A server may also take more memory than Suffrage expects, or more
// CPU than its host has. The measurements of a standby show none of that. This file learns it from the swaps that were made.

// setback is an automatic swap whose new voter soon had the trouble of the old one. It may have been undone for that.
type setback struct {
	op     *Operation
	signal fitness.Signal // one of loadSignals
	// idle and loaded are the levels of the new voter before it got the vote, and with it.
	idle, loaded level
}

// loadedReading returns the figures that the new voter had with its vote.
func (b setback) loadedReading() *fitness.Reading {
	s := b.signal
	return &fitness.Reading{Signal: s, Host: b.op.In, Band: fitness.Over,
		P50: badness(s, b.loaded.usual), Figure: badness(s, b.loaded.tail)}
}

// loadSignals are the signals that a vote makes worse. The fsyncs stand for the whole disk.
var loadSignals = []fitness.Signal{fitness.WALFsync, fitness.Memory, fitness.Stall}

// loadSignalOf returns the signal by which trouble of this kind is compared.
func loadSignalOf(s fitness.Signal) fitness.Signal {
	if s == fitness.BackendCommit {
		return fitness.WALFsync
	}
	return s
}

// findSetbacks returns the setbacks, the newest first. They do not expire. The owner ends one by clearing its new voter.
func (a *assessment) findSetbacks() (found []setback) {
	lostVote := map[string]*Operation{} // by host: the next operation that took its vote
	for i := range slices.Backward(a.history) {
		op := &a.history[i]
		if op.By == ByController && op.Change() == Swap && a.hosts[op.In] != nil && op.Ended.After(a.clearedAt(op.In)) {
			for _, s := range loadSignals {
				if b, is := a.findSetback(op, s, lostVote[op.In]); is {
					found = append(found, b)
				}
			}
		}
		if op.Outcome == Completed {
			lostVote[op.Out] = op
		}
	}
	return found
}

// findSetback judges one swap by one signal. If its new voter has gone again, the operation that took the vote has the answer.
func (a *assessment) findSetback(op *Operation, s fitness.Signal, lostVote *Operation) (b setback, is bool) {
	if !op.wasFor(s) {
		return b, false
	}
	b = setback{op: op, signal: s, idle: a.idleLevel(op, s)}
	switch {
	case op.Failed():
		b.loaded, is = op.storedLevel(undoneLevel, s)
		return b, is
	case lostVote != nil:
		b.loaded, is = lostVote.storedLevel(setbackLevel, s)
		return b, is
	}

	r := a.reading(op.In, s)
	if !a.isVoter(op.In) || !isMeasured(r) {
		return b, false
	}
	b.loaded = a.loadedLevel(r)
	return b, gotWorse(r, b.idle) && a.beganSoon(b, r) && a.hasTroubleOfOldVoter(op, r)
}

// loadedLevel returns the level of a new voter. For half a day its record has the tail of an idle host, and single windows
// are noisy. So it gets at least the lowest recorded tail of the other voters that have its median.
func (a *assessment) loadedLevel(r *fitness.Reading) level {
	l := highestLevel(r)
	var tails []fitness.Figure
	for _, v := range a.voters {
		peer := a.reading(v, r.Signal)
		if usual := windowLevel(peer).usual; v != r.Host && usual < clearly*l.usual && l.usual < clearly*usual {
			tails = append(tails, recordedLevel(peer).tail)
		}
	}
	if tails != nil {
		l.tail = max(l.tail, slices.Min(tails))
	}
	return l
}

// idleLevel returns the level of a swap's new voter before the swap. Older versions stored none. Then the best evidence is
// its record, or the old voter as a standby. After a gain, that one may have the faster disk.
func (a *assessment) idleLevel(op *Operation, s fitness.Signal) level {
	if l, isStored := op.storedLevel(incomingLevel, s); isStored {
		return l
	}
	l := recordedLevel(a.reading(op.In, s))
	if old := a.reading(op.Out, s); isMeasured(old) && !a.isVoter(op.Out) && !op.goal().Gain {
		l = level{min(l.usual, windowLevel(old).usual), min(l.tail, windowLevel(old).tail)}
	}
	return l
}

// gotWorse reports whether a voter's reading is worse than it was without the vote.
func gotWorse(r *fitness.Reading, idle level) bool {
	l := highestLevel(r)
	return isSlower(l.usual, slightly*idle.usual) || l.missesLimit(r) && l.tail >= clearly*idle.tail
}

// beganSoon reports whether a new voter's trouble began within a day, which has all of a cluster's usual load.
func (a *assessment) beganSoon(b setback, r *fitness.Reading) bool {
	rec := recordOf(r)
	age := int(a.in.Now.Sub(b.op.Ended) / max(1, a.in.Policy.Window()))
	if age > fitness.RecordSize && !rec.Often() { // trouble from the first day would fill the record
		return isSlower(recordedLevel(r).usual, clearly*b.idle.usual)
	}

	isOneSpell := isOverFor(r, fitness.Whole) && rec.Streak == rec.Over
	showsBeginning := isOneSpell && rec.Windows-rec.Streak >= fitness.HourWindows
	return !showsBeginning || age-rec.Streak <= fitness.DayWindows
}

// hasTroubleOfOldVoter reports whether a new voter is about as bad as the one it replaced, or unfit and no worse.
func (a *assessment) hasTroubleOfOldVoter(op *Operation, r *fitness.Reading) bool {
	was, isKnown := a.outgoingLevel(op, r.Signal)
	if isKnown && lowestLevel(r).isSeveralTimesWorse(was) {
		return false
	}

	// If it stands out among the voters, it may have a fault of its own. Only an old voter that has recovered tells
	// that the vote is to blame.
	standsOut := every(a.voters, func(v string) bool { return v == op.In || isSeveralTimesWorse(r, a.reading(v, r.Signal)) })
	old := a.reading(op.Out, r.Signal)
	hasRecovered := isKnown && isMeasured(old) && was.isWorseThan(windowLevel(old), clearly)
	if standsOut && !hasRecovered {
		return false
	}

	hasHelped := isKnown && was.usual >= clearly*windowLevel(r).usual
	return !hasHelped || isOverFor(r, fitness.Whole)
}

// outgoingLevel returns the level of a swap's old voter before the swap. Older versions stored none, but its record
// shows that time for another day.
func (a *assessment) outgoingLevel(op *Operation, s fitness.Signal) (l level, isKnown bool) {
	if l, isStored := op.storedLevel(outgoingLevel, s); isStored {
		return l, true
	}
	r := a.reading(op.Out, s)
	return recordedLevel(r), r.Record != nil && a.in.Now.Sub(op.Ended) <= fitness.DayWindows*a.in.Policy.Window()
}

// looksLike reports whether a standby is not clearly better than the setback's new voter was as a standby.
func (a *assessment) looksLike(standby string, b setback) bool {
	r := a.reading(standby, b.signal)
	if a.isVoter(standby) || !isMeasured(r) {
		return false
	}
	usual, tail := windowLevel(r).usual, recordedLevel(r).tail
	if b.signal == fitness.WALFsync {
		usual, tail = max(usual, fastestCreditedFsync), max(tail, fastestCreditedFsync)
	}
	return clearFactor*usual > b.idle.usual && clearFactor*tail > b.idle.tail
}

// isAsBadAs reports whether a voter is not much worse than the setback's new voter.
func (a *assessment) isAsBadAs(voter string, b setback) bool {
	r := a.reading(voter, b.signal)
	if !isMeasured(r) || a.isDangerous(r) && !a.isDangerous(b.loadedReading()) {
		return false
	}
	l := lowestLevel(r)
	if !b.loaded.missesLimit(r) { // such a host is a cure for an unfit voter, and a gain for a slow one
		return !l.missesLimit(r) && !l.isWorseThan(b.loaded, clearFactor)
	}
	return !l.isSeveralTimesWorse(b.loaded)
}

// findRepeatedSetback returns the setback that a swap would repeat in a signal, or nil.
func (a *assessment) findRepeatedSetback(x Exchange, s fitness.Signal) *setback {
	return lists.Find(a.setbacks, func(b setback) bool {
		return b.signal == loadSignalOf(s) && a.looksLike(x.In, b) && a.isAsBadAs(x.Out, b)
	})
}

// fsyncWithVote returns how long a standby's fsyncs would take with a vote, as far as setbacks show that. Otherwise it
// returns 0.
func (a *assessment) fsyncWithVote(standby string) (took fitness.Figure) {
	for _, b := range a.setbacks {
		if b.signal != fitness.WALFsync || !a.looksLike(standby, b) {
			continue
		}
		took = max(took, b.loaded.usual)
		for _, v := range a.voters { // their records have the mean, which the new voter's does not show yet
			if a.isAsBadAs(v, b) {
				took = max(took, a.expectedFsync(v))
			}
		}
	}
	return took
}

// clearedAt returns when the owner last cleared a host, or the zero time.
func (a *assessment) clearedAt(host string) time.Time {
	if c := a.hosts[host].Mark.Cleared; c != nil {
		return c.At
	}
	return time.Time{}
}
