package membership

import (
	"fmt"
	"slices"

	"suffrage/fitness"
)

// The swap of a failing voter may give up a zone. This file brings that vote back, once.
//
// Nothing is stored for that. The history and the present zones tell it, so it also holds for the swaps of an older
// version, and for zones that the owner has set later.

func (p pastSwap) gaveUpZone() bool { return p.By == ByController && p.after < p.before }

// pastSwaps returns the swaps that have led to the present voters, the newest first. They end at any other change of the voters.
func (a *assessment) pastSwaps() (swaps []pastSwap) {
	voters := a.voters
	for i, op := range slices.Backward(a.history) {
		if op.Outcome != Completed || op.Change().Regrades() {
			continue
		}
		if op.Change() != Swap || !slices.Contains(voters, op.In) || slices.Contains(voters, op.Out) {
			break
		}
		before := Exchange{Out: op.In, In: op.Out}.applyTo(voters)
		swaps = append(swaps, pastSwap{&a.history[i], a.zoneTolerance(before), a.zoneTolerance(voters)})
		voters = before
	}
	return swaps
}

// findLostZone returns the newest loss that the voters have not made up for. It returns nil if there is none, or if the
// owner has asked for that swap.
func (a *assessment) findLostZone() *lostZone {
	swaps, present := a.pastSwaps(), a.zoneTolerance(a.voters)
	i := slices.IndexFunc(swaps, func(p pastSwap) bool { return p.after < p.before && present < p.before })
	if i < 0 || !swaps[i].gaveUpZone() {
		return nil
	}

	lost := &lostZone{swap: swaps[i], holder: swaps[i].In}
	for _, later := range slices.Backward(swaps[:i]) {
		if later.Out == lost.holder {
			lost.holder = later.In
		}
	}

	earlier := swaps[i+1:]
	if got := slices.IndexFunc(earlier, func(p pastSwap) bool { return p.In == lost.swap.Out }); got >= 0 {
		wentBack := earlier[got].By == ByController && earlier[got].after > earlier[got].before
		lost.isRepeated = wentBack && slices.ContainsFunc(earlier[got+1:], pastSwap.gaveUpZone)
	}
	return lost
}

// findHostsIn returns the eligible standbys of a lost zone with which the voters would survive the loss of more zones. If
// the name of that zone is unknown, any other zone will do.
func (a *assessment) findHostsIn(lost lostZone) []string {
	zone := a.zoneOf(lost.swap.Out)
	return only(a.candidates(), func(host string) bool {
		spreads := a.zoneTolerance(Exchange{lost.holder, host}.applyTo(a.voters)) > a.zoneTolerance(a.voters)
		return spreads && (zone == "" || a.zoneOf(host) == zone)
	})
}

// chooseRouteToLostZone returns the swap that gives a lost zone its vote back, or nil. Writes may get slower by it. A
// candidate that is not ready causes no refusal.
func (a *assessment) chooseRouteToLostZone() *route {
	lost := a.findLostZone()
	if lost == nil || lost.isRepeated || !a.in.Policy.Distro().MovesVotes {
		return nil
	}
	if a.checkMayLoseVote(lost.holder) != nil || slices.ContainsFunc(a.voters, a.isFailing) {
		return nil
	}

	s := a.newEmptySearch(PlaceByLimits)
	var routes []*route
	for _, in := range a.findHostsIn(*lost) {
		r := s.outlineRoute([]string{lost.holder}, []string{in})
		if r.swaps, _ = s.findPossibleSwaps(r, in); r.swaps != nil && a.isReadyToRegain(*lost, r.swaps[0]) {
			r.regains = lost
			a.weighHarm(r)
			routes = append(routes, r)
		}
	}
	return s.pickBestRoute(routes)
}

// isReadyToRegain reports whether a candidate can take the vote now, and has been fit for a day.
func (a *assessment) isReadyToRegain(lost lostZone, m routeSwap) bool {
	isRecent := func(x fitness.Absence) bool { return a.in.Now.Sub(x.To) < a.scaledDay() }
	switch {
	case m.In == lost.swap.Out && a.in.Now.Sub(lost.swap.Ended) < a.scaledDay():
		return false
	case slices.ContainsFunc(a.ownAbsences(m.In), isRecent), a.hasSeriousConcern(m.In):
		return false
	}
	return a.checkNeeds(m.In, m.place, planning) == nil && every(a.evidence(m.In, m.place.beside), hasBeenCalmForDay)
}

// hasBeenCalmForDay reports whether the record of a link or disk has a day without trouble. Single windows over the limit
// do not count, because a sound cable has those too. It is true for other signals.
func hasBeenCalmForDay(r fitness.Reading) bool {
	if !slices.Contains(latencySignals, r.Signal) {
		return true
	}
	if r.Record == nil || r.Record.Windows < fitness.DayWindows {
		return false
	}
	return r.Record.Calm >= fitness.DayWindows || r.Record.Longest <= 1 && !r.Record.Often()
}

// describeLoss says which swap has given up which zone.
func (a *assessment) describeLoss(lost lostZone) string {
	zone := lost.swap.Out + "'s zone"
	if name := a.zoneOf(lost.swap.Out); name != "" {
		zone = "zone " + name
	}
	return fmt.Sprintf("the swap from %s to %s gave up %s", lost.swap.Out, lost.swap.In, zone)
}
