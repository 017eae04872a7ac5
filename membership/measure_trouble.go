package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
)

// This file weighs the troubles of unfit voters: which are dangerous, which another host would cure, and which is the worst.

// wouldCure reports whether a host is clearly better than a voter in the signal of that voter's trouble.
// For round trips it is enough that it is better towards one of the given hosts.
func (a *assessment) wouldCure(trouble *fitness.Reading, host string, towards []string) bool {
	if a.findRepeatedSetback(Exchange{trouble.Host, host}, trouble.Signal) != nil {
		return false
	}
	switch trouble.Signal {
	case fitness.Stability:
		rarer := clearFactor*len(a.ownAbsences(host)) <= len(a.ownAbsences(trouble.Host)) ||
			a.countLongAbsences(host) < a.countLongAbsences(trouble.Host)
		return a.reading(host, fitness.Stability).Band != fitness.Over && (trouble.DecidedBy != fitness.ByRecord || rarer)
	case fitness.Stall:
		theirs := a.reading(host, fitness.Stall)
		return stallsClearlyLess(theirs, trouble) && hasBetterP99(trouble, trouble, theirs)
	case fitness.Memory:
		return a.isClearlyMoreMemory(host, a.memoryAsVoter(host), trouble.Figure)
	}
	if trouble.Signal != fitness.RTT {
		return hasBetterP99(trouble, trouble, a.reading(host, trouble.Signal))
	}
	return slices.ContainsFunc(towards, func(v string) bool {
		return v != trouble.Host && v != host && a.hasRoundTrip(host, v) &&
			hasBetterP99(trouble, a.pairReading(trouble.Host, v), a.pairReading(host, v))
	})
}

// hasBetterP99 reports whether a candidate's p99 is within its limits, and clearly beats a troubled voter's.
// Either the whole record shows it, or the trouble has lasted twice as long as any of the candidate's. So equal
// hosts that are slow in turns keep their roles.
func hasBetterP99(trouble, voter, candidate *fitness.Reading) bool {
	bad, was, is := recordOf(trouble), recordOf(voter), recordOf(candidate)
	better := func(x, than fitness.Figure) bool { return isMuchFaster(x, than) && limitsMissed(voter, than) > 0 }
	switch {
	case is.Windows == 0, limitsLikelyMissed(candidate) > 0:
		return false
	case bad.Often() && better(is.Tail, was.Tail):
		return true
	case trouble.Record != nil && trouble.Lost > 0 && bad.Streak < fitness.FewWindows:
		return false // it may be a single outage, whose start and end spoil two windows
	case is.Often() && !is.Repeated(): // it was repaired
		is.Tail = is.Recent
	}
	return bad.Streak >= max(1, 2*is.Longest) && better(is.Tail, was.Recent)
}

// isDangerous reports whether a voter's trouble may stop its etcd, or cause elections.
func (a *assessment) isDangerous(trouble *fitness.Reading) bool {
	switch trouble.Signal {
	case fitness.Stability:
		return true
	case fitness.Memory:
		return cmp.Or(trouble.Least, trouble.Figure) < a.safeMemory(trouble.Host)
	}
	return trouble.Signal == fitness.WALFsync && (trouble.P50 >= heartbeatInterval || recordOf(trouble).Recent >= a.electionTimeout())
}

// heartbeatInterval is etcd's default, in seconds. A disk on which most fsyncs take longer is failing:
// the slowest measured one that works needs 45 ms.
const heartbeatInterval = 0.1

func (a *assessment) electionTimeout() fitness.Figure {
	return fitness.Figure(a.in.Policy.Limits.ElectionTimeout.Seconds())
}

// mayFail reports whether a voter's disk or memory is so bad that its etcd may stop.
func (a *assessment) mayFail(voter string) bool {
	return slices.ContainsFunc(a.troubles[voter], func(t fitness.Reading) bool {
		return t.Signal != fitness.Stability && a.isDangerous(&t)
	})
}

// isFailing reports whether a voter has lasting trouble by which its etcd may stop, or keeps stopping.
func (a *assessment) isFailing(voter string) bool {
	return slices.ContainsFunc(a.troubles[voter], func(t fitness.Reading) bool { return t.Whole() && a.isDangerous(&t) })
}

// slowestTrouble returns the lasting trouble of links or disk that delays a voter most, or nil. Of its links only the fastest
// counts, because the peer may be the slow end of the others.
func (a *assessment) slowestTrouble(voter string) (slowest *fitness.Reading) {
	var link *fitness.Reading
	for i := range a.troubles[voter] {
		switch t := &a.troubles[voter][i]; {
		case !t.Whole() || !t.Signal.Spec().Slows():
		case t.Signal == fitness.RTT && (link == nil || t.Figure < link.Figure):
			link = t
		case t.Signal != fitness.RTT && (slowest == nil || t.Figure > slowest.Figure):
			slowest = t
		}
	}
	if slowest == nil || link != nil && link.Figure > slowest.Figure {
		return link
	}
	return slowest
}

// isMuchWorseVoter reports whether a voter's trouble is several times worse than another's.
func (a *assessment) isMuchWorseVoter(voter, than string) bool {
	x, y := a.slowestTrouble(voter), a.slowestTrouble(than)
	if x == nil || y == nil {
		return false
	}
	if x.Signal == fitness.RTT { // two lost pings make a p99 infinite, so only the median tells links apart
		return x.P50 > y.P50 && x.P50 >= severalTimes*y.P50
	}
	return isSeveralTimesWorse(x, y)
}

// worstFirst orders two hosts by how many voters are much worse than each. A comparison of the two alone would give no order.
func (a *assessment) worstFirst(x, y string) int {
	countWorse := func(host string) int {
		return count(a.voters, func(v string) bool { return a.isMuchWorseVoter(v, host) })
	}
	return countWorse(x) - countWorse(y)
}

// nameWorstFirst sorts the refusals that have the same code by the troubles of their voters.
func (a *assessment) nameWorstFirst(refusals []Refusal) {
	slices.SortStableFunc(refusals, func(x, y Refusal) int {
		return cmp.Or(trueFirst(x.Kind == Owner, y.Kind == Owner), cmp.Compare(x.Code, y.Code), a.worstFirst(x.Subject, y.Subject))
	})
}
