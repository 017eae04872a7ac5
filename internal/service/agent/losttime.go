package agent

import (
	"cmp"
	"slices"
	"time"

	"suffrage/fitness"
)

// The agent's clock misses two kinds of absence: the pause of a virtual machine, and the outage before a boot
// without a hardware clock. This file finds that lost time, and puts it into the record. Times are in microseconds.

const (
	// clockSetWithin is how soon after a boot or a pause NTP has set the wall clock. systemd-timesyncd asks at
	// least every 34 minutes.
	clockSetWithin = int64(time.Hour / time.Microsecond)
	// smallestStep is more than the time between two reads of the clocks.
	smallestStep = int64(time.Second / time.Microsecond)
	// ownClock names this host's wall clock among the witnesses. No host has that name.
	ownClock = ""
)

// lostTime is what the agent knows about it. The mutex of its store guards it.
type lostTime struct {
	// witnesses are the peers by name, and ownClock.
	witnesses map[string]*witness
	// paused is the sum of the pauses that this run has recorded.
	paused int64
	// wallAhead is the wall clock minus the agent's, at the last step. It is known once there is a witness ownClock.
	wallAhead int64
	// reboot is nil once no step of the clock corrects it any more.
	reboot *reboot
}

// witness is a clock that can show a pause of this host.
type witness struct {
	// heardAt is when it last told the time. pausedThen is lostTime.paused at that moment.
	heardAt, pausedThen int64
	// total is what lostTime.paused should be by its word. It said so at claimedAt, about a pause that
	// began after pausedAt.
	total, claimedAt, pausedAt int64
}

// reboot is the outage before this run of the agent.
type reboot struct {
	// endedAt is when the agent started. It moves with the record.
	endedAt int64
	// wallAhead is the wall clock minus the agent's at that moment.
	wallAhead int64
	// measured is its length by the wall clock of that moment. It is negative if that clock was in the past.
	measured int64
	// recorded is its length in the record.
	recorded int64
	// correctUntil is the time up to which a step of the clock corrects it.
	correctUntil int64
}

// recordAnswer takes a peer's answer to a ping, with the pause that it shows.
func (r *store) recordAnswer(peer string, paused, period time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hearWitness(peer, paused.Microseconds(), period)
}

// recordWallClock looks for a step of the wall clock. On this host a pause looks like a clock that was wrong, so a
// step alone is no absence.
func (r *store) recordWallClock(wall time.Time, period time.Duration) {
	ahead := wall.UnixMicro() - r.now()
	r.mu.Lock()
	defer r.mu.Unlock()

	step := ahead - r.lost.wallAhead
	if r.lost.witnesses[ownClock] == nil {
		step = 0
	}
	r.lost.wallAhead = ahead

	r.hearWitness(ownClock, step, period)
	r.correctReboot(period)
}

// hearWitness takes the time that this host has lost since a witness was last heard, by the word of that witness.
func (r *store) hearWitness(name string, lost int64, period time.Duration) {
	l, now := &r.lost, r.now()
	w := l.witnesses[name]
	if w == nil {
		w = &witness{heardAt: now, pausedThen: l.paused}
		l.witnesses[name] = w
	}

	shortest := fitness.ShortestStall(period).Microseconds()
	if lost >= shortest {
		if w.unconfirmed(l.paused, now) < shortest {
			w.pausedAt = w.heardAt
		}
		w.total = w.pausedThen + w.unconfirmed(w.pausedThen, now) + min(lost, recordAge(period).Microseconds())
		w.claimedAt = now
		r.confirmPause(now, shortest)
	}
	w.heardAt, w.pausedThen = now, l.paused
}

// unconfirmed returns by how much the witness's claim exceeds a sum of pauses. An old claim counts for nothing.
func (w *witness) unconfirmed(paused, now int64) int64 {
	if now-w.claimedAt > clockSetWithin {
		return 0
	}
	return max(0, w.total-paused)
}

// confirmPause records as much of a pause as two witnesses show. One is not enough: a faulty host could make all
// others look absent, and so get a vote.
func (r *store) confirmPause(now, shortest int64) {
	l := &r.lost
	var agreeing []*witness
	var at int64
	for name, w := range l.witnesses {
		if w.unconfirmed(l.paused, now) < shortest {
			continue
		}

		agreeing = append(agreeing, w)
		if name != ownClock { // the wall clock is set some time after the pause
			at = max(at, w.pausedAt)
		}
	}
	if len(agreeing) < 2 {
		return
	}

	slices.SortFunc(agreeing, func(a, b *witness) int { return cmp.Compare(b.total, a.total) })
	length := agreeing[1].total - l.paused
	l.paused += length
	for _, w := range agreeing {
		w.pausedAt = at // a witness that was awake for longer may still extend this absence
	}

	endsThen := func(a fitness.Absence) bool { return a.Cause == fitness.Stalled && a.To.UnixMicro() == at }
	if !slices.ContainsFunc(r.record.absences, endsThen) {
		r.record.addAbsence(fitness.Stalled, at, at)
	}
	r.record.insertTime(at, length)
	if l.reboot != nil {
		l.reboot.endedAt -= length
	}
}

// correctReboot gives the last reboot the length that the wall clock shows now.
func (r *store) correctReboot(period time.Duration) {
	b := r.lost.reboot
	if b == nil {
		return
	}

	// A clock that is before the last sign of life is certainly wrong, however long it takes to set it.
	wasInThePast := b.measured < 0 && b.recorded == 0
	if r.now() > b.correctUntil && !wasInThePast {
		r.lost.reboot = nil
		return
	}

	steps := r.lost.wallAhead - b.wallAhead
	if steps > 0 {
		steps = max(0, steps-r.lost.paused) // the rest made up for pauses
	}
	length := min(max(0, b.measured+steps), recordAge(period).Microseconds())
	if change := length - b.recorded; max(change, -change) >= smallestStep {
		r.record.insertTime(b.endedAt, change)
		b.recorded = length
	}
}

// insertTime makes room for time that the agent's clock has missed at a moment. All that is older moves into the past,
// and an absence that ends at that moment grows. A negative length takes that back.
func (r *record) insertTime(at, length int64) {
	for _, summaries := range r.summaries {
		for i, s := range summaries {
			if s.At <= at {
				summaries[i].At -= length
			}
		}
	}

	back := -time.Duration(length) * time.Microsecond
	for i, a := range r.absences {
		if a.From.UnixMicro() <= at {
			r.absences[i].From = a.From.Add(back)
		}
		if a.To.UnixMicro() < at {
			r.absences[i].To = a.To.Add(back)
		}
	}
	r.saveSoon()
}
