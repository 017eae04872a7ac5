package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// This file compares the troubles of unfit voters, so that the worst one goes first, and is named first.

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

// keepsWorseVoter reports whether a route keeps a voter that may go, and is much worse than the first one that it replaces.
func (s *search) keepsWorseVoter(r *route) bool {
	return slices.ContainsFunc(lists.Without(s.leavers, r.outs), func(v string) bool { return s.isMuchWorseVoter(v, r.swaps[0].Out) })
}
