package membership

import (
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/membership/reason"
)

// firstQuarantine is the quarantine of a candidate after one failed swap. Each further failure in a
// row doubles it, up to maxQuarantine.
const (
	firstQuarantine = 30 * time.Minute
	maxQuarantine   = 7 * 24 * time.Hour
)

// quarantineAfterRemoval is how long a host that lost its vote gets no new one.
const quarantineAfterRemoval = time.Hour

// historySinceCleared returns the operations that ended after the owner last cleared the host, oldest first.
func (a *assessment) historySinceCleared(host string) []Operation {
	cleared := a.clearedAt(host)
	return only(a.history, func(op Operation) bool { return op.Ended.After(cleared) })
}

// quarantineEnd returns until when a host gets no vote, and why: its last swaps failed, or it
// lost its vote within the hour. Operations before the owner cleared the quarantine do not count.
//
// Exception: while a removed silent voter's place is empty, only a failure counts, and only for a cooldown.
func (a *assessment) quarantineEnd(host string) (until time.Time, why string) {
	failures := 0
	for _, op := range a.historySinceCleared(host) {
		switch {
		case op.In == host && op.Failed() && op.Called.IsZero(): // the host got no order
		case op.In == host && op.Failed() && op.excusesNewcomer():
		case op.In == host && op.Failed():
			until, why = op.Ended.Add(quarantineTime(failures)), "the last swap to it failed"
			failures++
			if a.unfinished != nil {
				until = earlier(until, op.Ended.Add(a.in.Policy.Cooldown()))
			}
			if op.Change() == Grow {
				why = "the last attempt to make it a voter failed"
			}
		case op.In == host:
			failures = 0
		case a.unfinished != nil:
		case op.Out == host && op.Outcome == Completed && op.Change() != RemoveDead: // a repaired host may come back at once
			until, why = op.Ended.Add(quarantineAfterRemoval), "it lost its vote less than an hour ago"
		}
	}
	return until, why
}

// quarantineTime returns the length of a quarantine after failures+1 failures in a row. It doubles with each
// one, up to a week.
func quarantineTime(failures int) time.Duration {
	return min(firstQuarantine<<min(failures, 16), maxQuarantine)
}

// guardRepeatedFailures delays the next automatic swap after several operations in a row could change
// nothing, for instance because no voter can save a snapshot, or a server does not send K3s's
// settings. Each further one doubles the delay, up to a day.
func guardRepeatedFailures(a *assessment, _ change) []Refusal {
	n, last := 0, Operation{}
	for _, op := range a.history {
		changedNothing := op.Outcome == Undone && (op.Called.IsZero() || op.undoKind() == reason.SettingsNotSent)
		if changedNothing {
			n++
		} else {
			n = 0
		}
		last = op
	}
	if n < 2 { // one may be chance
		return nil
	}
	rest := min(quarantineTime(n-2), futileTime)
	// During the cooldown, guardCooldown refuses. An end in the future is from a clock that is ahead.
	if ago := a.in.Now.Sub(last.Ended); ago < a.in.Policy.Cooldown() || ago >= rest {
		return nil
	}
	return []Refusal{hold(CooldownRunning, "", fmt.Sprintf("the last %d operations could not change anything", n),
		advice.Textf("see why: %s; fix that%s; automatic swaps resume at %s", advice.Run("suffrage operations show %s", last.ID),
			a.in.swapClause(", then", "OUT", "IN"), text.ShortUTC(last.Ended.Add(rest)))).withDetail(": " + last.TurnedBack)}
}
