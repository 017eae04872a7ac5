package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// checkMayLead says why a voter must not become the leader, or returns nil. It ignores the readings that
// are acceptable.
func (a *assessment) checkMayLead(host string, acceptable func(fitness.Reading) bool) *Refusal {
	h, m := a.hosts[host], a.in.View.VoterOn(host)
	top := uint64(0)
	for _, v := range a.in.View.Voters() {
		top = max(top, v.AppliedIndex)
	}
	// Its pair with the present leader does not count: the move takes that out of the way.
	evidence := a.withoutExcusedReadings(host, a.evidence(host, lists.Without(a.referencePeers(host), []string{a.leader})))
	evidence = slices.DeleteFunc(evidence, acceptable)
	switch v := a.judge(host, evidence); {
	case m == nil || !m.Responding:
		return new(hold(VoterNotResponding, host, host+"'s etcd does not answer, so it cannot lead", "wait until "+host+" answers"))
	case top-m.AppliedIndex > maxLagVoting:
		return new(hold(VoterLagging, host, fmt.Sprintf("%s is %d entries behind, so it cannot lead", host, top-m.AppliedIndex),
			"wait until "+host+" has caught up"))
	case a.in.View.isDamaged(host):
		return new(owner(DataDiffers, host, host+"'s data differ from the majority's, so it cannot lead",
			advice.Textf("choose another voter; to see how to replace this one: %s (docs/reference/refusals.md#data-differs)",
				advice.Run("suffrage plan"))))
	case a.in.isInMaintenance(host):
		return new(a.in.maintenanceRefusal(host))
	case h.Reachable && h.Facts.ShuttingDown:
		return new(hold(NoCandidate, host, host+" is about to shut down, so it cannot lead", "wait until "+host+" is back"))
	case h.Mark.Eligible != nil && !h.Mark.Eligible.Value:
		return new(owner(NoCandidate, host, host+" is marked ineligible, so it cannot lead", advice.Run("suffrage host eligible %s", host)))
	case a.isWitness(host) && !a.isWitness(a.leader):
		return new(owner(NoCandidate, host, host+" is a witness, and leads only if nobody else can",
			advice.Run("suffrage host unwitness %s", host)))
	case h.Grade() == fitness.EtcdOnly:
		next := "wait until " + host + " is full again"
		if !h.isSteppedDown() {
			next = enableAPIServerAdvice(host)
		}
		return new(hold(GradeNotFull, host, host+" is etcd-only, and K3s works best if the leader runs an API server", next))
	case a.in.View.HasAgents() && v.Status != fitness.Fit && v.Status != fitness.Marginal:
		return new(hold(NoCandidate, host, host+" cannot lead, because it "+describeMiss(v),
			waitOrImproveAdvice(host, evidence, "wait until "+host+" is fit")).withDetail(" (" + v.String() + ")"))
	}
	return nil
}

// The first move of a day needs one slow minute. The second one needs two slow windows, and
// each further one twice as long. So links that are slow in turns soon move nothing. The limit
// for a day is the last resort.
const (
	leaderDay      = 24 * time.Hour
	maxLeaderMoves = 6
)

// guardLeaderMoves keeps the leader from going back and forth.
func guardLeaderMoves(a *assessment, c change) []Refusal {
	var moves []LeaderMove
	for _, m := range a.in.LeaderMoves {
		if m.By == ByController && a.in.Now.Sub(m.At).Abs() < leaderDay {
			m.At = earlier(m.At, a.in.Now) // the clock may have been ahead
			moves = append(moves, m)
		}
	}
	if len(moves) == 0 {
		return nil
	}
	slices.SortFunc(moves, func(x, y LeaderMove) int { return cmp.Or(x.At.Compare(y.At), cmp.Compare(x.To, y.To)) })
	last := moves[len(moves)-1]
	m := a.in.View.VoterOn(last.To)
	stayedUp := m != nil && m.Responding && !m.Since.After(last.At)
	if last.Error == "" && last.From == a.leader && stayedUp {
		return []Refusal{owner(LeaderMovedBack, last.From,
			fmt.Sprintf("Suffrage moved the leader from %s to %s at %s, but %[1]s leads again, so Suffrage leaves it there for a day",
				last.From, last.To, text.ShortUTC(last.At)),
			advice.Textf("see etcd's log for why the leader changed; to move it again: %s", advice.Run("suffrage lead %s", last.To)))}
	}
	failures := a.countFailedHandOvers(moves)
	if len(moves) >= maxLeaderMoves {
		what := "the leader has moved"
		if failures > 0 {
			what = "Suffrage has tried to move it"
		}
		return []Refusal{hold(LeaderRests, a.leader,
			fmt.Sprintf("%s stays the leader, because %s %d times within a day", a.leader, what, len(moves)),
			advice.Textf("it does not move before %s; to move it now: %s",
				text.ShortUTC(moves[len(moves)-maxLeaderMoves].At.Add(leaderDay)), advice.Run("suffrage lead %s", c.newLeader)))}
	}
	if failures > 0 {
		return a.checkHandOverRetry(last, failures, c.newLeader)
	}
	need := 2 * a.in.Policy.Window() << (len(moves) - 1)
	r := hold(LeaderRests, a.leader,
		fmt.Sprintf("the leader moved at %s, so %s hands over only if %s stays faster for %s",
			text.ShortUTC(last.At), a.leader, c.newLeader, text.EstimateInWords(need)),
		advice.Textf("wait, or: %s", advice.Run("suffrage lead %s", c.newLeader)))
	if since := refusalStartTimes(a.in)(r); a.in.Now.Sub(since) >= need {
		return nil
	}
	return []Refusal{r}
}

// countFailedHandOvers returns how many of the newest moves in a row have failed to take the lead from the present leader.
func (a *assessment) countFailedHandOvers(moves []LeaderMove) (failures int) {
	for _, m := range slices.Backward(moves) {
		if m.Error == "" || m.From != a.leader {
			break
		}
		failures++
	}
	return failures
}

// retryPeriods is the pause after the first failed move. A starved leader needs the move most, and is the most likely to miss it.
const retryPeriods = 10

// checkHandOverRetry doubles the pause with each failure, because etcd drops writes during each attempt.
func (a *assessment) checkHandOverRetry(last LeaderMove, failures int, to string) []Refusal {
	pause := retryPeriods * a.in.Policy.Period.Std() << (failures - 1)
	if a.in.Now.Sub(last.At) >= pause {
		return nil
	}
	return []Refusal{hold(LeaderRests, a.leader,
		fmt.Sprintf("moving the leader from %s failed at %s, so Suffrage waits for %s before it tries again",
			a.leader, text.ShortUTC(last.At), text.EstimateInWords(pause)),
		advice.Textf("wait, or: %s", advice.Run("suffrage lead %s", to))).withDetail(": " + last.Error)}
}

// guardTrips waits until etcd's own round trips have been watched for a whole window.
func guardTrips(a *assessment, _ change) []Refusal {
	t := a.in.View.Trips
	if t == nil || t.Watched.Std() >= a.in.Policy.Window() {
		return nil
	}
	return []Refusal{hold(SamplesMissing, a.leader,
		fmt.Sprintf("%s stays the leader, because etcd's own round trips have been watched for only %s of %s",
			a.leader, t.Watched.Std().Round(time.Second), a.in.Policy.Window()),
		"wait until then; the controller moves the leader")}
}

// maxLagVoting is how many entries a new voter may be behind the leader before the old one may
// go. etcd itself promotes a learner that lacks up to a million entries
// (internal/notes/etcd.md#learner-readiness).
const maxLagVoting = 1000
