package membership

import (
	"cmp"
	"slices"

	"suffrage/internal/base/advice"
)

// leaderPauses is the code of the note about a leader whose etcd keeps standing still.
const leaderPauses NoteCode = "leader-pauses"

// pickLeader returns the best of some possible leaders. Among those that are about equally fast, one with a serious
// concern comes last. Other concerns outweigh only noise.
func (a *assessment) pickLeader(options []WriteTime) WriteTime {
	options = slices.SortedFunc(slices.Values(options), func(x, y WriteTime) int {
		return cmp.Or(cmp.Compare(x.Most, y.Most), cmp.Compare(x.Leader, y.Leader))
	})

	best := options[0]
	if sound := find(options, func(w WriteTime) bool { return !a.hasSeriousConcern(w.Leader) }); sound != nil {
		if !ClearlyFaster(sound.Most, best.Most) {
			best = *sound
		}
	}

	flawless := find(options, func(w WriteTime) bool { return len(a.concernsAbout(w.Leader)) == 0 })
	if flawless != nil && !isSlower(flawless.Most, best.Most) {
		return *flawless
	}
	return best
}

// checkKeepsRunning refuses an automatic leader move to a voter whose etcd keeps standing still. The agents' pings do
// not show that, so its write time is too good.
func (a *assessment) checkKeepsRunning(voter string) *Refusal {
	pauses := a.hosts[voter].describePauses()
	if pauses == "" {
		return nil
	}
	return new(hold(NoCandidate, voter, voter+" cannot lead, because "+pauses,
		advice.Textf("find the cause: %s", advice.Run("suffrage explain %s", voter))))
}

// noteLeaderPauses tells the owner how to move a leader whose etcd keeps standing still. Suffrage does not move it by
// itself, because the jobs that cause this may wander to the next leader.
func (a *assessment) noteLeaderPauses(d *Decision) {
	leader := a.hosts[a.leader]
	movesAnyway := d.Leadership != nil && d.Leadership.Move != nil
	if leader == nil || movesAnyway || leader.describePauses() == "" {
		return
	}

	next := advice.Textf("no other voter can lead now, so find the cause: %s", advice.Run("suffrage explain %s", a.leader))
	move := a.planMoveToFastest(func(v string) bool { return a.checkMayLead(v, a.mayLeadNow) == nil && a.checkKeepsRunning(v) == nil })
	if move != nil {
		next = advice.Textf("to move the leader: %s", advice.Run("suffrage lead %s", move.To))
	}
	d.addWarnings(leaderPauses, advice.Textf("%s leads, but %s, and every write waits for it; %s", a.leader, leader.describePauses(), next))
}
