package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// A time is clearly better if it is half as long and 3 ms shorter. The p99 of identical disks differ
// by less than the factor, and hosts on one switch by less than the 3 ms.
const (
	clearFactor = 2
	clearGain   = fitness.Figure(0.003)
)

func isMuchFaster(x, than fitness.Figure) bool { return clearFactor*x <= than && than-x >= clearGain }

// noise is the largest difference of two times, in seconds, that counts as none.
const noise = 0.001

// isSlower reports whether a time is longer than another by more than noise, and by 5 %.
func isSlower(x, than fitness.Figure) bool { return x > 1.05*than && x > than+noise }

// checkSwapWorthwhile says why a swap to a good enough candidate is not worthwhile, or returns nil.
func (s *search) checkSwapWorthwhile(r *route, m routeSwap) *Refusal {
	next := func() advice.Text { // most swaps are worthwhile, and need no words
		if s.isVoterSilent(m.Out) { // the swap would be refused
			return advice.Textf("%s; %s", s.describeVoterRepair(m.Out), whoAnswers)
		}
		return advice.Textf("%s; or add a better host%s", s.describeVoterRepair(m.Out), swapOffer("anyway", m.Out, m.In))
	}
	if r := cmp.Or(s.checkSoundEnough(m), s.checkGainsDespiteSetbacks(m)); r != nil {
		return r
	}

	switch slow := s.checkNotSlowerThanOutgoing(m.In, m.place); {
	case s.countLongAbsences(m.In) > s.countLongAbsences(m.Out) && !s.mayFail(m.Out):
		return new(hold(NoCandidate, m.In, "its record has an absence of "+text.EstimateInWords(s.scaledHour())+" or more",
			improveAdvice(m.In, []fitness.Reading{{Signal: fitness.Stability, DecidedBy: fitness.ByRecord}}, nil)))
	case s.endsShortfall(m) && !s.hasLastinglyMoreMemory(m):
		return new(hold(NoCandidate, m.In, "it has more memory than "+m.Out+" now, but not by the records", next()))
	case s.endsShortfall(m) && !s.isCandidateNoWorse(m):
		return new(hold(NoCandidate, m.In, "it has more memory than "+m.Out+", but is worse in links, disk or absences", next()))
	case r.isGain:
	case slow != nil:
		return slow
	case m.cured == nil && s.best && r.windows > 0 && r.windows < fitness.FewWindows:
		return new(hold(NotHeld, m.In, "the records are too short to compare it with "+m.Out,
			advice.Textf("wait for longer records%s", swapOffer("now", m.Out, m.In))))
	case m.cured == nil:
		return new(hold(NoCandidate, m.In, "by the records it is not clearly better than "+m.Out, next()))
	case s.reading(m.In, fitness.WALFsync).Record == nil: // one window cannot tell what writes take
	case isSlower(r.after, r.before):
		return new(owner(NoCandidate, m.In, fmt.Sprintf("with it a write would take %s instead of %s, and after a failure %s instead of %s",
			r.cost.Write.Text("s"), s.presentCost.Write.Text("s"), r.cost.Degraded.Text("s"), s.presentCost.Degraded.Text("s")), next()))
	case m.cured.Signal != fitness.RTT && isSlower(r.afterWithMargin(), r.before):
		return new(hold(NotHeld, m.In, "its link has been measured for less than "+s.dayInWords()+", and may slow writes at other hours",
			advice.Textf("wait for longer records%s", swapOffer("now", m.Out, m.In))))
	}
	return nil
}

// checkSoundEnough refuses a candidate with a serious concern, unless it replaces an unfit voter or belongs to the begun
// destination.
func (s *search) checkSoundEnough(m routeSwap) *Refusal {
	if !s.comesLast(m.In) || s.isLastinglyUnfit(m.Out) {
		return nil
	}
	return new(hold(NoCandidate, m.In, s.concernsAbout(m.In).serious().text,
		advice.Textf("to see its figures: %s%s", advice.Run("suffrage explain %s", m.In), swapOffer("anyway", m.Out, m.In))))
}

// swapOffer ends an advice. It is left out where that swap would be refused.
func swapOffer(when, out, in string) advice.Text {
	return advice.Optionalf("; to swap %s: %s", when, advice.Run("suffrage swap %s %s", out, in))
}

// comesLast reports whether a serious concern counts against a candidate. None changes a destination that was begun.
func (s *search) comesLast(candidate string) bool {
	return s.hasSeriousConcern(candidate) && !slices.Contains(s.begun, candidate)
}

// isDoubtful is comesLast with the guests that are too fast. Those still get a vote for speed, if no other host would do.
func (s *search) isDoubtful(candidate string) bool {
	return s.comesLast(candidate) || s.isTooFastGuest(candidate) && !slices.Contains(s.begun, candidate)
}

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
