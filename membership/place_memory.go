package membership

import (
	"slices"

	"suffrage/fitness"
)

// chooseRouteToMoreMemory returns a route that ends safe shortfalls, or nil. Nothing waits for it: real trouble
// comes first, and a candidate that is not ready causes no refusal.
func (a *assessment) chooseRouteToMoreMemory() *route {
	if len(a.shortfalls) == 0 || slices.ContainsFunc(a.voters, func(v string) bool { return len(a.troubles[v]) > 0 }) {
		return nil
	}
	short := *a
	short.troubles = map[string][]fitness.Reading{}
	for _, r := range a.shortfalls {
		if !a.wasShortfallAccepted(r.Host) && !a.isWitness(r.Host) {
			short.troubles[r.Host] = []fitness.Reading{r}
		}
	}
	if r := short.chooseRoute(PlaceByLimits); r != nil && r.isReady() {
		return r
	}
	return nil
}

// hasLastinglyMoreMemory reports whether the records show that a swap's candidate has clearly more memory than its
// voter, and was never short itself. Otherwise a job that runs on each host in turn would push the vote around.
func (a *assessment) hasLastinglyMoreMemory(m routeSwap) bool {
	is, was := recordOf(a.reading(m.In, fitness.Memory)), recordOf(m.cured)
	return is.Over == 0 && a.isClearlyMoreMemory(m.In, is.Tail-a.serverMemory(), was.Tail)
}

// isCandidateNoWorse reports whether a swap's candidate is no worse than its voter in links, kind of link, disk and
// absences. A shorter record may hide absences, so the candidate's must span a day, or about as much as the voter's.
func (a *assessment) isCandidateNoWorse(m routeSwap) bool {
	slower := func(r fitness.Reading) bool {
		if !slices.Contains(latencySignals, r.Signal) {
			return false
		}
		its := a.counterpart(&r, m.In)
		return isSlower(expectedTime(its), expectedTime(&r)) || isMuchFaster(recordOf(&r).Tail, recordOf(its).Tail)
	}
	link := func(host string) fitness.Standing {
		s := a.standingFor(host, a.vacancyOf(m.Out))
		return fitness.Standing{Link: s.Link, Relayed: s.Relayed}
	}
	is, was := a.ownAbsences(m.In), a.ownAbsences(m.Out)
	day := fitness.DayWindows * a.in.Policy.Window()
	return !slices.ContainsFunc(a.evidence(m.Out, a.voters), slower) &&
		link(m.In).Compare(link(m.Out), fitness.Limit{}, fitness.Limit{}) <= 0 &&
		len(is) <= len(was) && sum(is, absenceLength) <= sum(was, absenceLength) &&
		a.recordLength(m.In) >= min(day, a.recordLength(m.Out)/10*9)
}
