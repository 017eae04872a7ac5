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

// KeepsTarget reports whether a recorded target is valid. Earlier releases allowed 9: such a fleet
// keeps its voters and gets a warning.
func KeepsTarget(target int) bool { return isValidTarget(target) || target == 9 }

// MayAsk reports whether the owner may request so many voters. Only a request can ask for one voter, never a
// setting.
func MayAsk(target int) bool { return KeepsTarget(target) || target == 1 }

// checkRequestedTarget says why the owner cannot have the requested number of voters.
func (a *assessment) checkRequestedTarget(q Request) []Refusal {
	var out []Refusal
	p, n := a.in.Policy, q.Target
	reject := func(c Code, limit int, next advice.Text, format string, args ...any) {
		out = append(out, rejected(c, "", fmt.Sprintf(format, args...), next).withFigure("target", int64(n), int64(limit), "1"))
	}
	switch {
	case n == 1 && p.Distro().JoinsItself:
		reject(BelowMinimum, 3, askTarget,
			"a target of 1 is too low with K3s: a server must be fenced before its removal, and the last two need each other until then")
	case n != 1 && n < 3:
		reject(BelowMinimum, 3, askTarget, "a target of %d is too low: with fewer than 3 voters, losing one loses the quorum", n)
	}
	if n > MaxTarget {
		reject(TooManyVoters, MaxTarget, askTarget, "a target of %d is too high: etcd recommends at most %d voters", n, MaxTarget)
	}
	if n%2 == 0 {
		reject(EvenTarget, n-1, askTarget, "a target of %d is even: %[1]d voters tolerate no more failures than %d", n, n-1)
	}
	if n+1 > p.Maximum {
		reject(AtCeiling, p.Maximum-1, raiseMaximumAdvice(n+1),
			"a target of %d is too high: a swap adds one member, but the maximum is %d", n, p.Maximum)
	}
	if p.Target != n {
		reject(RequestOld, p.Target, advice.Textf("ask again: %s", q.CommandLine()),
			"%d voters were requested at %s, but the target is %d now", n, text.ShortUTC(q.At), p.Target)
	}
	return out
}

// planResize plans the next change towards the requested number of voters: one more, or one fewer.
func (a *assessment) planResize(q Request) wantedChange {
	n := len(a.in.View.Voters())
	if bad := a.checkRequestedTarget(q); len(bad) > 0 || n == q.Target {
		return wantedChange{kind: Resize, refusals: append(a.checkGuardTable(clusterGuards, change{kind: Grow}, planning), bad...)}
	}
	// A due step up comes first, because no vote moves before it is done. With fewer than three
	// voters it cannot be done.
	if up := a.dueStepUp(); up != nil && n >= 3 {
		return wantedChange{kind: StepUp, plan: up}
	}
	w := wantedChange{kind: Grow}
	if n < q.Target {
		w.plan, w.refusals = a.planGrow()
	} else {
		w.kind = Shrink
		w.plan, w.refusals = a.planShrink()
	}
	if w.plan != nil {
		w.plan.because(advice.Textf("%s; %s",
			q.describeReason(fmt.Sprintf("asked for %s instead of %d", formatVoters(q.Target), n)), w.plan.Reason()))
	}
	return w
}

// planGrow plans a vote for the best candidate, and nobody loses one. An even number tolerates no more
// failures than one fewer, and two voters stop when either is lost. So a second candidate must be ready
// for the next step. If that one has become unfit meanwhile, the refusal names the way back.
func (a *assessment) planGrow() (*Plan, []Refusal) {
	place, n := a.vacancyOf(""), len(a.in.View.Voters())
	if a.isRegrowing() {
		place = a.relaxForRegrow(place)
	}
	ranked, lacks := a.rankCandidates(place)
	ranked = a.orderForRefill(ranked, lacks)
	switch {
	case len(ranked) == 0:
		if len(lacks) == 0 {
			lacks = []Refusal{owner(NoCandidate, "", a.describeLackOfCandidates()+" to become a voter",
				a.moreCandidatesAdvice(place, 1+n%2))}
		}
		if n%2 == 0 && n > 3 {
			for i := range lacks {
				lacks[i].SetNext(advice.Textf("%s; or go back to an odd number: %s",
					lacks[i].NextStep(), advice.Run("suffrage target %d", n-1)))
			}
		}
		return nil, lacks
	case len(ranked) == 1 && n%2 == 1:
		why := fmt.Sprintf("%s tolerate no more failures than %d", formatVoters(n+1), n)
		if n == 1 {
			why = "two voters stop when either is lost"
		}
		tooFew := hold(NoCandidate, "", fmt.Sprintf("only %s is ready for a vote, and %s", ranked[0].Host, why),
			advice.Textf("a second standby has to qualify; to see what each lacks: %s", advice.Run("suffrage qualify")))
		if len(lacks) == 0 { // there is no other host that could become fit
			tooFew.Kind = Owner
			tooFew.SetNext(advice.Textf("%s; or stay at %s: %s",
				a.moreCandidatesAdvice(place, 1), formatVoters(n), advice.Run("suffrage target %d", n)))
		}
		return nil, append(lacks, tooFew)
	}
	// The candidate of the previous plan keeps its place while it is fit.
	stays := func(s standing) bool { return a.wasPlanned("", s.Host) && !ranked[0].isClearlyNearer(s) }
	best := *cmp.Or(lists.Find(ranked, stays), &ranked[0])
	if !a.lacksMemory(best.Host) { // describeNewcomer names memory whenever it is tolerated
		place.tolerated = only(place.tolerated, func(s fitness.Signal) bool { return s != fitness.Memory })
	}
	todo := planSteps(Grow, "", best.Host)
	if n == 1 {
		todo = stepsAtTwoVoters(todo, "")
	}
	p := &Plan{In: best.Host, Figures: figuresOf(nil), Steps: todo, Ranked: a.formatRanking(best, ranked)}
	return p.because(a.describeNewcomer(best, place)), nil
}

// leaver is a voter that may lose its vote, and what would be left without it.
type leaver struct {
	verdict    fitness.Verdict
	severity   int // how bad its verdict is; damaged data are the worst
	slowPairs  int // slow pairs that would remain
	wasPlanned bool
	crowd      int // the largest number of voters that would share a zone
	zones      int // zones that would have a voter
	leads      bool
	standing   standing
}

// Keeper returns the voter that stays if the owner asks for one: a pinned one, or the best. The owner
// confirms it, and Request.Keep names it, because after the first step there are no measurements to
// choose by.
func Keeper(in Inputs) string {
	a := assess(in)
	may, kept := a.rankLeavers("")
	switch {
	case len(kept) > 0:
		return kept[0].Subject
	case len(may) > 0:
		return may[len(may)-1].standing.Host
	}
	return ""
}

// rankLeavers returns the voters that may go, the first to go first, and why the others stay.
func (a *assessment) rankLeavers(keep string) (may []leaver, kept []Refusal) {
	for _, host := range a.voters {
		if host == keep {
			continue
		}
		if r := a.checkMayLoseVote(host); r != nil {
			kept = append(kept, *r)
			continue
		}
		may = append(may, a.newLeaver(a.verdict(host)))
	}
	a.sortLeavers(may)
	return may, kept
}

// planShrink plans the removal of the vote that leaves the best fleet. On the way to one voter it begins
// only if two may go, because two voters stop when either is lost.
func (a *assessment) planShrink() (*Plan, []Refusal) {
	n, q := len(a.in.View.Voters()), a.in.Request
	if q.Keep != "" && !a.isVoter(q.Keep) {
		return nil, []Refusal{rejected(NotAVoter, q.Keep, q.Keep+" was to keep its vote, but has none",
			advice.Textf("ask again: %s", q.CommandLine()))}
	}
	may, kept := a.rankLeavers(q.Keep)
	holdsReturned := func(r Refusal) bool { return a.in.findReturnedVoter(r.Subject) != nil }
	if r := lists.Find(kept, holdsReturned); r != nil { // otherwise its replacement would go
		return nil, []Refusal{*r}
	}
	if last := n == 3 && q.Target == 1; len(may) == 0 || last && len(may) == 1 {
		for i := range kept {
			if last { // a forgotten request must not take effect when somebody unpins a host
				kept[i].Kind = Reject
			}
		}
		return nil, kept
	}
	goes, standings := may[0], each(may, func(l leaver) standing { return l.standing })
	out := goes.standing.Host
	why := out + " ranks last of the voters that may go: " + goes.standing.Details()
	if a.in.View.isDamaged(out) {
		why = "the data of " + out + " differ from the majority's"
	} else if bad := a.violations(out); goes.verdict.Status == fitness.Unfit && len(bad) > 0 {
		why = fmt.Sprintf("%s is unfit: %s", out, describeReadings(bad, 3))
	} else if a.in.findReturnedVoter(out) != nil {
		why = out + " has joined again by itself after Suffrage had removed it"
	} else if goes.verdict.Status != fitness.Fit {
		why = fmt.Sprintf("%s is the least fit voter that may go: %s", out, goes.verdict)
	}
	todo := a.withStepDown(Shrink, out, planSteps(Shrink, out, ""))
	if n == 2 {
		todo = stepsAtTwoVoters(todo, out)
	}
	return &Plan{Out: out, OutMember: a.memberID[out], Why: why, Figures: figuresOf(a.violations(out)),
		Steps: todo, Ranked: a.formatRanking(goes.standing, standings)}, nil
}

// newLeaver collects what decides how soon a voter goes when the fleet shrinks.
func (a *assessment) newLeaver(v fitness.Verdict) leaver {
	place := a.vacancyOf(v.Host)
	bad := map[fitness.Status]int{fitness.Unfit: 3, fitness.StatusUnknown: 2, fitness.Marginal: 1}[v.Status]
	if a.in.findReturnedVoter(v.Host) != nil {
		bad = 3
	}
	if a.in.View.isDamaged(v.Host) {
		bad = 4
	}
	return leaver{verdict: v, severity: bad, slowPairs: len(a.blame.Pairs) - a.countSlowPairs(v.Host),
		crowd: a.mostInOneZone(place.staying), zones: len(a.countByZone(place.staying)),
		wasPlanned: a.wasPlanned(v.Host, ""), leads: v.Host == a.leader, standing: a.standingFor(v.Host, place)}
}

// sortLeavers sorts the voters that may go, the first to go first.
func (a *assessment) sortLeavers(all []leaver) {
	order := a.newRanking(each(all, func(l leaver) standing { return l.standing }))
	slices.SortFunc(all, func(x, y leaver) int {
		return cmp.Or(cmp.Compare(y.severity, x.severity), a.worstFirst(x.standing.Host, y.standing.Host), order.compareLeavers(x, y))
	})
}

// compareLeavers orders voters that are about equally sound: first those
// whose removal leaves fewer slow pairs; then the previous plan, so that changing figures do not
// change the decision; then the reverse ranking of candidates, by the zones of those that stay.
// Among equals the leader is last, because it has to hand over first.
func (r ranking) compareLeavers(x, y leaver) int {
	xs, ys := x.standing, y.standing
	xs.Host, ys.Host, xs.Crowd, ys.Crowd = "", "", 0, 0
	return cmp.Or(
		cmp.Compare(x.slowPairs, y.slowPairs),
		trueFirst(x.wasPlanned, y.wasPlanned),
		cmp.Compare(x.crowd, y.crowd),
		cmp.Compare(y.zones, x.zones),
		r.compare(ys, xs),
		trueFirst(!x.leads, !y.leads),
		cmp.Compare(y.standing.Host, x.standing.Host),
	)
}
