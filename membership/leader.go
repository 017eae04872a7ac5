package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// decideLeadership says how long writes take, and whether the leader should move. It is nil if
// nothing is known about that.
func (a *assessment) decideLeadership() *Leadership {
	l := &Leadership{}
	if !a.in.View.HasAgents() {
		l.Source = ByTrips
	}
	for _, v := range a.voters {
		l.Writes = append(l.Writes, a.recentWriteTime(v))
	}
	slices.SortFunc(l.Writes, func(x, y WriteTime) int {
		return cmp.Or(cmp.Compare(x.Most, y.Most), cmp.Compare(x.Leader, y.Leader))
	})
	if len(l.Writes) == 0 || l.Writes[0].Most == fitness.Inf {
		return nil
	}
	i := slices.IndexFunc(l.Writes, func(w WriteTime) bool { return w.Leader == a.leader })
	if i < 0 {
		return l
	}
	now := l.Writes[i]
	var better []WriteTime
	for _, w := range l.Writes {
		if w.Leader == a.leader {
			continue
		}
		faster := a.isWorthMoving(now, w) && !a.isOnlyBrieflyFaster(now, w.Leader)
		relievesWitness := a.isWitness(a.leader) && !a.isWitness(w.Leader) && w.Most < fitness.Inf
		if faster || relievesWitness || a.findLastingReason(now, w) != noLastingReason {
			better = append(better, w)
		}
	}
	var refusals []Refusal
	var possible []WriteTime
	for _, w := range better {
		if r := cmp.Or(a.checkMayLead(w.Leader, a.mayLeadDespite), a.checkKeepsRunning(w.Leader)); r != nil {
			refusals = append(refusals, *r)
		} else {
			possible = append(possible, w)
		}
	}
	if len(possible) > 0 {
		w := a.pickLeader(possible)
		l.Move, refusals = a.newLeaderMove(now, w, a.findLastingReason(now, w)), a.checkAutomaticLeaderMove(w.Leader)
	}
	if len(refusals) > 0 {
		l.Move, l.Refusals = nil, finalizeRefusals(refusals, a.in)
	}
	return l
}

// checkAutomaticLeaderMove returns the guards' refusals of an automatic leader move. If a witness leads, a
// silent voter does not count: because of that voter the witness had to lead.
func (a *assessment) checkAutomaticLeaderMove(to string) []Refusal {
	c := change{kind: Lead, newLeader: to}
	refusals := append(a.checkLeaderMove(), a.checkGuards(c, automatic)...)
	if a.isWitness(a.leader) {
		refusals = slices.DeleteFunc(refusals, func(r Refusal) bool { return codeForAge(r.Code) == VoterNotResponding })
	}
	return refusals
}

// checkLeaderMove returns the guards' refusals of any leader move. A voter that is in maintenance is left out:
// the others can do without it.
func (a *assessment) checkLeaderMove() []Refusal {
	return slices.DeleteFunc(a.checkGuards(change{kind: Lead}, planning), func(r Refusal) bool { return r.Code == DownOnPurpose })
}

// LeadTo is the leader move that the owner asks for, with the guards' refusals. How long writes
// take, and how often the leader moves, is the owner's decision.
func LeadTo(in Inputs, host, by string) (LeaderMove, []Refusal) {
	if why := in.View.WhyUnusable(); why != "" {
		return LeaderMove{}, []Refusal{in.View.unusableRefusal(why)}
	}
	a := assess(in)
	if !a.isVoter(host) {
		return LeaderMove{}, []Refusal{rejected(NotAVoter, host, host+" has no vote, so it cannot lead", whoVotes)}
	}
	m := a.newLeaderMove(a.recentWriteTime(a.leader), a.recentWriteTime(host), noLastingReason)
	m.By = by
	refusals := a.checkLeaderMove()
	if r := a.checkMayLead(host, a.mayLeadNow); r != nil {
		refusals = append(refusals, *r)
	}
	if in.Open != nil {
		refusals = append(refusals, hold(LeaderRests, a.leader,
			fmt.Sprintf("%s stays the leader while an operation is open, unless that operation moves it", a.leader),
			advice.Textf("wait until it has ended: %s", advice.Run("suffrage operations list"))))
	}
	return *m, finalizeRefusals(refusals, in)
}

// LeaveTo is the leader move before a host's etcd is stopped. It goes to the voter with which
// writes are fastest. It is nil in dry-run, if the host does not lead, and if no other voter
// may lead.
func LeaveTo(in Inputs, host string) *LeaderMove {
	a := assess(in)
	if in.Policy.Mode == DryRun || !in.View.IsUsable() || a.leader != host {
		return nil
	}
	return a.planMoveToFastest(func(v string) bool {
		return (in.Open == nil || in.Open.Out != v) && a.checkMayLead(v, a.mayLeadNow) == nil
	})
}

// planMoveToFastest plans a leader move to the voter with which writes are fastest, among those that may lead.
// Concerns decide among equals. It returns nil if none may.
func (a *assessment) planMoveToFastest(may func(voter string) bool) *LeaderMove {
	possible := only(lists.Without(a.voters, []string{a.leader}), may)
	if len(possible) == 0 {
		return nil
	}
	return a.newLeaderMove(a.recentWriteTime(a.leader), a.pickLeader(each(possible, a.recentWriteTime)), noLastingReason)
}

// newLeaderMove returns an automatic move from one leader to another. It explains the move by their write
// times, by the given reason, or by both.
func (a *assessment) newLeaderMove(now, next WriteTime, lasting lastingReason) *LeaderMove {
	m := &LeaderMove{From: now.Leader, To: next.Leader, Member: a.memberID[next.Leader],
		Before: now.Least, After: next.Most, By: ByController, At: a.in.Now}
	m.Why = fmt.Sprintf("a write takes %s with %s as the leader, %s with %s", now.Least.Text("s"), m.From, next.Most.Text("s"), m.To) +
		next.Slowest.Suffix()
	if !a.in.View.HasAgents() {
		m.Why = "by " + ByTrips + ", " + m.Why
	}

	var why string
	switch {
	case a.isWitness(m.From):
		why = m.From + " is a witness, and leads only if nobody else can"
	case lasting == leaderUnfit:
		why = fmt.Sprintf("%s is unfit: %s", m.From, describeReadings(a.violations(m.From), 3))
	case lasting == fasterByRecord:
		why = fmt.Sprintf("over a day and more, a write took %s with %s as the leader, and would have taken %s with %s",
			a.usualWriteTime(m.From).Text("s"), m.From, a.usualWriteTime(m.To).Text("s"), m.To)
	default:
		return m
	}
	if a.isWorthMoving(now, next) { // the times of the last minute count too
		why = m.Why + "; " + why
	}
	m.Why = why
	return m
}

// lastingReason is why another voter should lead although the last minute does not show it as clearly faster.
type lastingReason int

const (
	noLastingReason lastingReason = iota
	// leaderUnfit: the leader has been unfit for a whole window, and the other voter is clearly better in that signal.
	leaderUnfit
	// fasterByRecord: the placement is "best", and the records show a lasting gain.
	fasterByRecord
)

// findLastingReason returns why another voter should lead, even if the last minute shows no clear gain.
func (a *assessment) findLastingReason(now, next WriteTime) lastingReason {
	unfit, best := a.blameOf(a.leader).By != "order", a.in.Policy.Placement == PlaceBest
	if !unfit && !best || next.Most > now.Most+leadGain {
		return noLastingReason
	}
	was, is := a.usualWriteTime(a.leader), a.usualWriteTime(next.Leader)
	for _, t := range a.troubles[a.leader] {
		if unfit && t.Whole() && a.wouldCure(&t, next.Leader, a.voters) && (!isSlower(is, was) || a.isDangerous(&t)) {
			return leaderUnfit
		}
	}
	if best && a.isLastinglyFaster(next.Leader) && !a.hasSeriousConcern(next.Leader) {
		return fasterByRecord
	}
	return noLastingReason
}

// lastingLeadFactor is how much faster another leader must be by the records of a day. The daily means of
// one measured Wi-Fi differ by less.
const lastingLeadFactor = 1.1

// isLastinglyFaster reports whether the records of a day show faster writes with a voter as the leader.
func (a *assessment) isLastinglyFaster(voter string) bool {
	is := a.usualWriteTime(voter)
	return is > 0 && isSlower(a.usualWriteTime(a.leader), lastingLeadFactor*is) && a.isKnownForADay(voter)
}

// findFasterLeader returns the one of these voters with which writes would be fastest by the records. It returns "" if the
// present leader is about as fast, or the others may not lead.
func (a *assessment) findFasterLeader(voters []string) string {
	if !slices.Contains(voters, a.leader) {
		return ""
	}
	others := only(lists.Without(voters, []string{a.leader}), func(v string) bool {
		return a.checkMayLead(v, a.mayLeadNow) == nil && a.checkKeepsRunning(v) == nil
	})
	cost, leader := a.writeCostAndLeader(voters, others)
	if leader == "" || !isSlower(a.writeCost(voters, []string{a.leader}).Write, lastingLeadFactor*cost.Write) {
		return ""
	}
	return leader
}

// isOnlyBrieflyFaster reports whether a voter looks faster only for the moment. By the records of a day, writes
// are slower with it as the leader than with the present one, both usually and now.
func (a *assessment) isOnlyBrieflyFaster(now WriteTime, voter string) bool {
	return a.isKnownForADay(voter) && isSlower(a.usualWriteTime(voter), max(now.Least, a.usualWriteTime(a.leader)))
}

// isKnownForADay reports whether the record of a voter's link to the leader spans a day.
func (a *assessment) isKnownForADay(voter string) bool {
	return recordOf(a.pairReading(voter, a.leader)).Windows >= fitness.DayWindows
}

// mayLeadDespite reports whether a voter may lead although a reading of it is over the limit. Either the
// present leader misses that limit about as badly, or the records show faster writes all the same.
func (a *assessment) mayLeadDespite(r fitness.Reading) bool {
	if r.Band != fitness.Over || isCutOff(&r) || a.hosts[a.leader] == nil {
		return false
	}
	switch its := a.counterpart(&r, a.leader); {
	case r.Signal.Spec().Slows() && r.Figure >= a.electionTimeout() && its.Figure < a.electionTimeout():
		return false
	case r.Record != nil && !a.isDangerous(&r) && a.usualWriteTime(r.Host) > 0 &&
		ClearlyFaster(a.usualWriteTime(a.leader), a.usualWriteTime(r.Host)):
		return true
	case !a.isDangerous(&r) && a.isLastinglyFaster(r.Host):
		return true
	case limitsLikelyMissed(its) < bothLimits:
		return false
	case r.Signal == fitness.Memory:
		return its.Figure < clearFactor*r.Figure
	case r.Signal == fitness.Stability:
		return r.Figure < clearFactor*its.Figure
	default:
		return !isMuchFaster(expectedTime(its), expectedTime(&r))
	}
}

// mayLeadNow reports whether a voter may take over despite a reading, when the leader stops or the owner moves
// it. Unlike mayLeadDespite it ignores past trouble.
func (a *assessment) mayLeadNow(r fitness.Reading) bool {
	return r.DecidedBy == fitness.ByRecord && !isCutOff(&r) || a.mayLeadDespite(r)
}

// usualWriteTime returns how long a write takes with a leader by the long-term records, or 0 if that is
// unknown.
func (a *assessment) usualWriteTime(leader string) fitness.Figure {
	return a.writeCost(a.voters, []string{leader}).Write
}

// recentWriteTime returns how long a write takes while a voter leads, by the newest samples. An unknown part is
// 0 in Least and infinite in Most.
func (a *assessment) recentWriteTime(leader string) WriteTime {
	if !a.in.View.HasAgents() {
		return a.writeTimeByTrips(leader)
	}
	return a.writeTimeBetween(a.shortestRecentDelays(), a.longestRecentDelays(), leader)
}

// writeTimeBetween returns how long a write takes while a voter leads, by the lower and the upper bounds of its parts.
func (a *assessment) writeTimeBetween(shortest, longest fitness.Delays, leader string) WriteTime {
	most := longest.Write(a.voters, leader, 0)
	slowest := a.findSlowServer(a.voters, shortest.Writes(a.voters, leader, 0), most)
	return WriteTime{leader, shortest.Write(a.voters, leader, 0), most, slowest}
}

func (a *assessment) shortestRecentDelays() fitness.Delays {
	return a.recentDelays(0, func(x, y fitness.Figure) fitness.Figure { return min(x, y) })
}

// longestRecentDelays count the stalls of the whole window too, because the newest samples can miss rare bursts.
func (a *assessment) longestRecentDelays() fitness.Delays {
	d := a.recentDelays(fitness.Inf, func(x, y fitness.Figure) fitness.Figure { return max(x, y) })
	lately := d.Stall
	d.Stall = func(v string) fitness.Figure { return max(lately(v), a.presentStall(v)) }
	return d
}

// recentDelays returns the parts of a write by the newest samples. choose picks one of two figures.
func (a *assessment) recentDelays(unknown fitness.Figure, choose func(a, b fitness.Figure) fitness.Figure) (d fitness.Delays) {
	pick := func(readings ...*fitness.Reading) fitness.Figure {
		out, known := unknown, false
		for _, r := range readings {
			if r == nil || r.Lately == [2]fitness.Figure{} {
				continue
			}
			f := choose(r.Lately[0], r.Lately[1])
			if known {
				f = choose(out, f)
			}
			out, known = f, true
		}
		return out
	}
	d.Fsync = func(v string) fitness.Figure {
		own := *a.reading(v, fitness.WALFsync)
		if h := own.Histogram; h != nil { // 99 % of etcd's own fsyncs took no longer
			own.Lately = [2]fitness.Figure{min(own.Lately[0], h.Hi), min(own.Lately[1], h.Hi)}
		}
		return pick(&own)
	}
	d.Trip = func(x, y string) fitness.Figure {
		b := a.roundTrips(x, y)
		return pick(b.out, b.back)
	}
	d.Stall = func(v string) fitness.Figure {
		if r := a.readingsOf(v).stalls(); r != nil {
			return choose(r.Lately[0], r.Lately[1])
		}
		return 0
	}
	return d
}
