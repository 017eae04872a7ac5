package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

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
	return new(hold(NoCandidate, m.In, s.concernsAbout(m.In).serious().String(),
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

// checkGainsDespiteSetbacks refuses a swap that ends no trouble, if only the candidate's idle disk or memory speaks for it.
func (s *search) checkGainsDespiteSetbacks(m routeSwap) *Refusal {
	if m.cured != nil || len(s.setbacks) == 0 {
		return nil
	}
	b := cmp.Or(s.findFutileRepair(m.Exchange), s.findRepeatedSetback(m.Exchange, fitness.WALFsync))
	isNearer := func(v string) bool { return v != m.Out && isSlower(s.expectedTrip(m.Out, v), s.expectedTrip(m.In, v)) }
	if b == nil || slices.ContainsFunc(m.place.staying, isNearer) {
		return nil
	}
	return new(hold(NoCandidate, m.In, fmt.Sprintf("it looks no better than %s did, and %s", b.op.In, b),
		advice.Textf("add a better host%s", s.in.swapClause("; to swap anyway", m.Out, m.In))))
}

// keepsWorseVoter reports whether a route keeps a voter that may go, and is much worse than the first one that it replaces.
func (s *search) keepsWorseVoter(r *route) bool {
	return slices.ContainsFunc(lists.Without(s.leavers, r.outs), func(v string) bool { return s.isMuchWorseVoter(v, r.swaps[0].Out) })
}
