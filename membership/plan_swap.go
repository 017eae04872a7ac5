package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// findDestination stores the voters' troubles, the best route and the shared signals in the assessment.
func (a *assessment) findDestination() {
	a.troubles = map[string][]fitness.Reading{}
	for _, v := range a.voters {
		readings := a.withoutExcusedReadings(v, a.evidence(v, a.referencePeers(v)))
		bad := slices.Clone(only(readings, func(r fitness.Reading) bool { return isOverFor(&r, 0) }))
		slices.SortStableFunc(bad, func(x, y fitness.Reading) int {
			return cmp.Or(trueFirst(x.Whole(), y.Whole()), trueFirst(a.isDangerous(&x), a.isDangerous(&y)))
		})
		a.troubles[v] = bad
	}
	var g Goal
	if op := a.in.Open; op != nil {
		g = op.goal()
		g.Beside = append(g.Beside, op.In)
	} else if a.route = cmp.Or(a.chooseRoute(a.in.Policy.Placement), a.chooseRouteToMoreMemory()); a.route != nil {
		g = Goal{Voters: a.route.voters, Beside: a.route.core}
	}
	a.shared = a.findSharedSignals()
	if g.Voters != nil && len(without(a.voters, g.Voters)) > 1 {
		a.core = only(slices.Clone(g.Beside), func(h string) bool { return a.hosts[h] != nil })
	}
}

// planNextSwap returns the next swap towards the destination, or says why there is none. No plan and no refusal
// means that none is due.
func (a *assessment) planNextSwap() (*Plan, []Refusal) {
	r := a.route
	switch {
	case r == nil:
	case r.unmetNeed == nil:
		return a.planFirstSwap(r), nil // an unfit voter that cannot move does not delay another
	case len(r.swaps) > 1 || !r.swaps[0].endsLastingTrouble() || r.swaps[0].place.tolerated != nil:
		return nil, a.withWaitingVoter(r.swaps[0].Out, cannotGetVote(r.swaps[0].In, *r.unmetNeed))
	}
	var refusals []Refusal
	var stuck []string
	for _, s := range a.blame.Suspects {
		due := slices.ContainsFunc(a.troubles[s.Host], func(t fitness.Reading) bool { return t.Whole() && !slices.Contains(a.shared, t.Signal) })
		if stays := a.checkMayLoseVote(s.Host); due && stays != nil {
			stays.Detail += "; " + s.Host + " is unfit: "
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

// withWaitingVoter adds to the refusals of candidates which voter waits for one of them, and why.
func (a *assessment) withWaitingVoter(out string, lacks ...Refusal) []Refusal {
	why := "other voters would be better"
	if bad := a.violations(out); len(bad) > 0 {
		why = "it is unfit: " + describeReadings(bad, 1)
	}
	for i := range lacks {
		lacks[i].Detail += "; " + out + " keeps its vote, although " + why
	}
	return lacks
}

// blameOf returns the evidence that a voter is to blame. Its By is "order" if there is none.
func (a *assessment) blameOf(voter string) fitness.Suspect {
	suspect := find(a.blame.Suspects, func(s fitness.Suspect) bool { return s.Host == voter })
	return *cmp.Or(suspect, &fitness.Suspect{Host: voter, By: "order"})
}

// trueFirst compares two conditions for sorting: true comes before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// wasPlanned reports whether the previous decision planned this swap.
func (a *assessment) wasPlanned(out, in string) bool {
	return a.in.Previous != nil && a.in.Previous.Key == planKey(out, in)
}

// rankCandidates returns the candidates that can take a place, best first, and what the others lack.
func (a *assessment) rankCandidates(place vacancy) (ranked []fitness.Standing, lacks []Refusal) {
	for _, name := range a.candidates() {
		if standing, refusal := a.judgeCandidate(name, place); refusal == nil {
			ranked = append(ranked, standing)
		} else {
			lacks = append(lacks, *refusal)
		}
	}
	slices.SortFunc(ranked, a.compareStandings)
	return ranked, lacks
}

// compareStandings orders two standings, the better first.
func (a *assessment) compareStandings(x, y fitness.Standing) int {
	return x.Compare(y, a.in.Policy.Limits.For(fitness.RTT, 0), a.in.Policy.Limits.For(fitness.WALFsync, 0))
}

// formatRanking returns the lines with which a plan lists hosts. The chosen one is first, because more than its
// standing went into that choice.
func (a *assessment) formatRanking(chosen fitness.Standing, ranked []fitness.Standing) []string {
	ranked = append([]fitness.Standing{chosen}, only(ranked, func(s fitness.Standing) bool { return s.Host != chosen.Host })...)
	return each(ranked[:min(len(ranked), maxRanked)], func(s fitness.Standing) string { return a.asVoter(s).String() })
}

// explainNoCandidate says why no eligible host can take a voter's vote, or that no host is eligible.
func (s *search) explainNoCandidate(out string) []Refusal {
	place := s.vacancyOf(out)
	if s.best { // findWorthwhileSwaps knows the figure that decided
		place.tolerated = append(slices.Clone(latencySignals), fitness.Memory)
	}
	if len(s.candidates()) == 0 {
		next := advice.Textf("%s; or %s", s.describeVoterRepair(out), s.moreCandidatesAdvice(place, 1))
		return []Refusal{owner(NoCandidate, "", fmt.Sprintf("%s to replace %s; %[2]s is unfit: ", s.describeLackOfCandidates(), out), next).withReadings(s.violations(out), 3)}
	}
	fit, lacks := s.rankCandidates(place)
	for _, in := range fit[:min(len(fit), maxRanked)] { // their swaps are not worthwhile
		to := s.outlineRoute([]string{out}, []string{in.Host})
		swaps, r := s.findWorthwhileSwaps(to, in.Host)
		later := hold(NotHeld, in.Host, "it would end only a new trouble of "+out, "wait until that trouble has lasted for "+s.in.Policy.holdTime())
		if slices.ContainsFunc(swaps, routeSwap.endsLastingTrouble) && !s.keepsZoneTolerance(to) {
			later = hold(NotHeld, in.Host, "with it the voters would survive the loss of fewer zones",
				advice.Textf("wait for a standby in another zone; to swap now: %s", advice.Run("suffrage swap %s %s", out, in.Host)))
		}
		lacks = append(lacks, cannotGetVote(in.Host, *cmp.Or(r, &later)))
	}
	allow := s.allowAdvice(s.unmarkedStandbys(), place, 1)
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

// checkMayLoseVote returns why a voter must keep its vote, such as a pin or no way to fence it, or nil.
func (a *assessment) checkMayLoseVote(out string) *Refusal {
	unarmed := a.checkControlsServer(out, "it cannot be fenced")
	switch mark := a.hosts[out].Mark; {
	case mark.IsPinned():
		reason := ""
		if mark.Pinned.Reason != "" {
			reason = " (" + mark.Pinned.Reason + ")"
		}
		return new(hold(Pinned, out, fmt.Sprintf("%s is pinned by %s%s", out, mark.Pinned.By, reason),
			advice.Textf("if its vote may go: %s", advice.Run("suffrage host unpin %s", out))))
	case !mark.IsManaged():
		return new(owner(UnmanagedVoter, out, out+" has no mark, so it could not get its vote back", advice.Run("suffrage host eligible %s", out)))
	case unarmed != nil:
		return unarmed
	case a.runsOutsideUnit(out):
		return new(owner(NotQualified, out, out+"'s etcd runs outside the service that its agent controls, so it cannot be fenced",
			advice.Textf("stop that etcd, and start the service that agent.unit names; if Suffrage should only watch it, %s", advice.Sudo("suffrage config unset --local agent.unit").On(out))))
	case slices.Equal(a.in.Controllers, []string{out}):
		return new(owner(OnlyController, out, "the only controller runs on "+out+", and a controller does not take its own host's vote", secondController))
	}
	return a.checkFailedDrains(out)
}

// runsOutsideUnit reports whether the host's etcd runs outside the unit that its agent controls. A fence
// of that unit would succeed and stop nothing.
func (a *assessment) runsOutsideUnit(host string) bool {
	s := a.hosts[host].server()
	return s != nil && !s.Running && a.in.View.voterAnswers(host)
}

// guardCooldown waits after every change of membership and every operation, whatever its outcome.
// It ignores an operation whose end lies more than a cooldown in the future: the clock of its
// controller was ahead. The change of membership has its own record.
//
// Exception: halfway between one voter and three, it counts only from an operation that failed.
func guardCooldown(a *assessment, c change) []Refusal {
	last, what := a.in.View.MembershipChanged, "the membership changed"
	if a.isResizeUrgent() {
		last = time.Time{}
	}
	cooldown := a.in.Policy.Cooldown()
	for _, o := range a.in.Operations {
		if o.isCleanUpOnly() || o.Ended.After(a.in.Now.Add(cooldown)) || a.isResizeUrgent() && !o.Failed() {
			continue
		}
		// If two ended together, the first by name counts, so the order of the inputs does not.
		if d := o.Ended.Compare(last); d > 0 || d == 0 && "operation "+o.ID+" ended" < what {
			last, what = o.Ended, "operation "+o.ID+" ended"
		}
	}
	until := last.Add(cooldown)
	if last.IsZero() || !a.in.Now.Before(until) {
		return nil
	}
	return []Refusal{hold(CooldownRunning, "", fmt.Sprintf("%s at %s, and the cooldown is %s%s", what, formatTime(last), cooldown, c.then),
		"wait until "+formatTime(until))}
}

// guardPaused refuses while the owner has paused Suffrage. Exception: a removed server that comes back is fenced,
// because its K3s would otherwise join again.
func guardPaused(a *assessment, c change) []Refusal {
	if p := a.in.Policy.Paused; p != nil && p.Value && !c.onlyCleansUp {
		return []Refusal{hold(Paused, "", fmt.Sprintf("Suffrage is paused by %s%s", p.By, c.then), advice.Run("suffrage resume"))}
	}
	return nil
}
