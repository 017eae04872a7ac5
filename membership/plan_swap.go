package membership

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// planNextSwap returns the next swap towards the destination, or says why there is none. No plan and no refusal
// means that none is due.
func (a *assessment) planNextSwap() (*Plan, []Refusal) {
	r := a.route
	switch {
	case r == nil:
	case r.harm != nil:
		return nil, a.withWaitingVoter(r.swaps[0].Out, *r.harm)
	case r.unmetNeed == nil:
		return a.planFirstSwap(r), nil // an unfit voter that cannot move does not delay another
	case len(r.swaps) > 1 || !r.swaps[0].endsLastingTrouble() || r.swaps[0].place.tolerated != nil:
		return nil, a.withWaitingVoter(r.swaps[0].Out, cannotGetVote(r.swaps[0].In, *r.unmetNeed))
	}
	var refusals []Refusal
	var stuck []string
	for _, s := range a.blame.Suspects {
		due := slices.ContainsFunc(a.troubles[s.Host], func(t fitness.Reading) bool {
			return t.Whole() && !slices.Contains(a.shared, t.Signal)
		})
		if stays := a.checkMayLoseVote(s.Host); due && stays != nil {
			stays.Detail += "; " + s.Host + " is unfit"
			if stays.Code == Pinned {
				stays.SetNext(advice.Textf("%s; or, %s", a.describeVoterRepair(s.Host), stays.NextStep()))
			}
			refusals = append(refusals, stays.withReadings(a.violations(s.Host), 3))
		} else if due {
			stuck = append(stuck, s.Host)
		}
	}
	if r != nil { // one swap waits for its candidate: say what each of them lacks
		_, lacks := a.rankCandidates(r.swaps[0].place)
		refusals = append(refusals, a.withWaitingVoter(r.swaps[0].Out, lacks...)...)
	} else if stuck != nil {
		s := a.newSearch(a.in.Policy.Placement)
		refusals = append(refusals, s.explainNoCandidate(slices.MinFunc(stuck, s.compareOutgoing))...)
	}
	return nil, refusals
}

// planFirstSwap returns the first swap of a route, with its reasons in words.
func (a *assessment) planFirstSwap(r *route) *Plan {
	m := r.swaps[0]
	var why []advice.Text
	var figures []Datum
	switch {
	case r.regains != nil:
		why = []advice.Text{advice.Textf("%s, and %s has been fit for %s, so the vote goes back",
			a.describeLoss(*r.regains), m.In, a.dayInWords())}
	case a.endsShortfall(m):
		why = []advice.Text{advice.Textf(
			"%s has %s of memory available, which is safe but below the limit of %s%s, and %s is no worse in links, disk and absences",
			m.Out, m.cured.Figure.Text("B"), m.cured.Limit.Voter.Text("B"), a.raisedQuotaClause(*m.cured), m.In)}
		figures = figuresOf([]fitness.Reading{*m.cured})
	case m.endsLastingTrouble():
		bad := a.violations(m.Out)
		why, figures = []advice.Text{advice.From(m.Out + " is unfit: " + describeReadings(bad, 3))}, figuresOf(bad)
		switch by := a.blameOf(m.Out).By; {
		case by == "witnesses":
			why = append(why, advice.From("other hosts find it slow too"))
		case by == "order" && len(r.swaps) == 1:
			why = append(why,
				advice.From("either end of the pair may be the slow one, so this one moves first, and the other is checked after the cooldown"))
		}
	default:
		why, figures = a.explainGain(r)
	}
	why = append(why, a.describeNewcomer(m.standing, m.place))
	why = append(why, a.describePowerCuts(slices.Concat(r.outs, r.ins))...)
	ranked, _ := a.rankCandidates(m.place)
	ranked = only(ranked, func(s standing) bool { return !slices.Contains(m.place.beside, s.Host) }) // they get other votes
	p := &Plan{Out: m.Out, In: m.In, OutMember: a.memberID[m.Out], Figures: figures,
		Steps: a.withStepDown(Swap, m.Out, planSteps(Swap, m.Out, m.In)), Ranked: a.formatRanking(m.standing, ranked), Goal: a.goalOf(r, m)}
	return p.because(joinReasons(why))
}

// goalOf returns what an operation has to store about its swap's route.
func (a *assessment) goalOf(r *route, m routeSwap) *Goal {
	return &Goal{Voters: r.finalVoters, Beside: m.place.beside, Tolerated: m.place.tolerated, Gain: !a.replacesUnfitVoter(m),
		Partial: len(r.swaps) > 1 || len(r.core) < len(r.voters), Best: a.in.Policy.Placement == PlaceBest && r.regains == nil}
}

// explainGain returns the reasons and figures for a swap that is planned because it makes writes faster.
func (a *assessment) explainGain(r *route) (why []advice.Text, figures []Datum) {
	m, p := r.swaps[0], r.price
	// The expected cost decides, but it is only among the figures: beside the time of a write it would confuse.
	gain := cmp.Or(a.compareWrites(a.voters, r.voters).Gain(), "they are the more reliable choice")
	why = []advice.Text{advice.Textf("the best voters are %s: by the records of %s, %s",
		strings.Join(r.voters, " "), text.EstimateInWords(time.Duration(p.windows)*a.in.Policy.Window()), gain)}
	figures = []Datum{{Name: expectedCostFigure, Value: p.before, Limit: &p.after, Unit: "s"}}
	distant := func(v string) bool {
		return v != m.Out && isMuchFaster(a.estimateTime(m.In, v).time, a.estimateTime(m.Out, v).time)
	}
	switch {
	case a.makesVotersDistant(r.ins, r.outs):
		why = append(why, advice.Textf("to keep the vote on %s: %s", m.Out, advice.Run("suffrage host pin %s", m.Out)))
	case a.hosts[m.Out].Facts.Zone == "" && slices.ContainsFunc(m.place.beside, distant):
		why = append(why, advice.Textf("if %s is distant on purpose: %s, or %s",
			m.Out, advice.Run("suffrage host pin %s", m.Out), advice.Run("suffrage host witness %s", m.Out)))
	}
	return why, figures
}

// describeNewcomer returns the part of a plan's reason about the host that gets the vote.
func (a *assessment) describeNewcomer(s standing, place vacancy) advice.Text {
	s, phrase := a.asVoter(s), s.Host+" is fit"
	missed := only(place.tolerated, func(signal fitness.Signal) bool {
		misses := func(r fitness.Reading) bool { return r.Signal == signal && limitsLikelyMissed(&r) > 0 }
		return signal == fitness.Memory || slices.ContainsFunc(a.evidence(s.Host, place.beside), misses)
	})
	if s.Headroom < 0 && !slices.Contains(missed, fitness.Memory) {
		phrase += " as a standby"
	}
	if len(missed) > 0 {
		phrase = s.Host + " is the best choice, although as a voter it misses the limit for " +
			strings.Join(each(missed, func(s fitness.Signal) string { return string(s) }), " and ")
	} else if s.WAL == 0 { // between one voter and three, nobody waits for a window
		phrase = s.Host + " has missed no limit so far"
	}
	phrase += ": " + s.Details()
	for _, op := range slices.Backward(a.history) {
		if ago := a.in.Now.Sub(op.Ended); op.Out == s.Host && op.Outcome == Completed && ago < maxQuarantine {
			return advice.Textf("%s; it lost its vote %s ago: %s",
				phrase, text.EstimateInWords(ago), advice.Run("suffrage operations show %s", op.ID))
		}
	}
	return advice.From(phrase)
}

// withWaitingVoter adds to the refusals of candidates which voter waits for one of them, and why.
func (a *assessment) withWaitingVoter(out string, lacks ...Refusal) []Refusal {
	why := "other voters would be better"
	if bad := a.violations(out); len(bad) > 0 {
		why = "it is unfit: " + describeReadings(bad, 1)
	}
	for i := range lacks {
		lacks[i].Detail += "; " + out + " keeps its vote, although " + why
		lacks[i].WaitingVoter = out
	}
	return lacks
}

// formatRanking returns the lines with which a plan lists hosts. The chosen one is first, because more than its
// standing went into that choice.
func (a *assessment) formatRanking(chosen standing, ranked []standing) []string {
	ranked = append([]standing{chosen}, only(ranked, func(s standing) bool { return s.Host != chosen.Host })...)
	return each(ranked[:min(len(ranked), maxRanked)], func(s standing) string { return a.asVoter(s).String() })
}

// explainNoCandidate says why no eligible host can take a voter's vote, or that no host is eligible.
func (s *search) explainNoCandidate(out string) []Refusal {
	place := s.vacancyOf(out)
	if s.best { // findWorthwhileSwaps knows the figure that decided
		place.tolerated = append(slices.Clone(latencySignals), fitness.Memory)
	}
	if len(s.candidates()) == 0 {
		next := advice.Textf("%s; or %s", s.describeVoterRepair(out), s.moreCandidatesAdvice(place, 1))
		r := owner(NoCandidate, "", s.describeLackOfCandidates()+" to replace "+out, next).withDetail("; " + out + " is unfit")
		r.WaitingVoter = out
		return []Refusal{r.withReadings(s.violations(out), 3)}
	}
	fit, lacks := s.rankCandidates(place)
	if futile := s.checkSetbacks(out, s.candidates(), fit); futile != nil { // it speaks for all candidates that look alike
		mayHelp := func(in string) bool { return s.findFutileRepair(Exchange{out, in}) == nil }
		fit = only(fit, func(c standing) bool { return mayHelp(c.Host) })
		lacks = append(only(lacks, func(r Refusal) bool { return mayHelp(r.Subject) }), *futile)
	}
	for _, in := range fit[:min(len(fit), maxRanked)] { // their swaps are not worthwhile
		to := s.outlineRoute([]string{out}, []string{in.Host})
		swaps, r := s.findWorthwhileSwaps(to, in.Host)
		later := hold(NotHeld, in.Host, "it would end only a new trouble of "+out,
			"wait until that trouble has lasted for "+s.in.Policy.holdTime())
		if slices.ContainsFunc(swaps, routeSwap.endsLastingTrouble) && !s.keepsZoneTolerance(to) {
			later = hold(NoCandidate, in.Host, "with it the voters would survive the loss of fewer zones, and "+out+" is only slow",
				advice.Textf("%s%s", s.describeVoterRepair(out), swapOffer("anyway", out, in.Host)))
		}
		lacks = append(lacks, cannotGetVote(in.Host, *cmp.Or(r, &later)))
	}
	mayHelp := func(in string) bool { return s.isFailing(out) || s.swapKeepsZones(Exchange{out, in}) }
	allow := s.allowAdvice(only(s.unmarkedStandbys(), mayHelp), place, 1)
	for i, r := range lacks {
		if r.Code == NoCandidate && allow != nil {
			lacks[i].SetNext(advice.Textf("%s; or %s", r.NextStep(), allow))
		}
	}
	return s.withWaitingVoter(out, lacks...)
}

// describeLackOfCandidates begins a sentence about a fleet without an eligible standby.
func (a *assessment) describeLackOfCandidates() string {
	if every(a.names, func(h string) bool { return a.listed[h] }) {
		return "the fleet has no standby"
	}
	return "no standby is eligible"
}
