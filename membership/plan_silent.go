package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// findSilentVoter returns a voter whose etcd does not answer, if the owner has ordered that such a voter is replaced.
func (in Inputs) findSilentVoter() *Member {
	if !in.Policy.ReplacesSilent() {
		return nil
	}
	return lists.Find(in.View.Voters(), func(m Member) bool { return !m.Responding })
}

// chooseSuccessorOfSilent returns a plan with only the successor of a silent voter, or what is against the replacement. It
// checks everything but the time, and also all that the second operation will need.
func (a *assessment) chooseSuccessorOfSilent(m Member) (*Plan, []Refusal) {
	if r := a.checkSilentVoter(m); r != nil {
		return nil, []Refusal{*r}
	}
	refusals := slices.Concat(a.checkOtherVoters(m), CheckMayReplaceSilent(a.in.View), guardCount(a.in), guardCAReplacement(a, change{}))
	if len(refusals) > 0 {
		return nil, refusals
	}

	after := a.assumeRemoved(m.ID)
	place := after.vacancyOf("")
	ranked, lacks := after.rankCandidates(place)
	refusals = after.checkGuardsBeforeRemoval()
	ranked = only(ranked, func(s standing) bool {
		r := a.checkStayedUp(s.Host)
		if r != nil {
			lacks = append(lacks, *r)
		}
		return r == nil && s.Host != m.Host
	})
	if len(ranked) == 0 {
		refusals = append(refusals, only(lacks, func(r Refusal) bool { return r.Subject != m.Host })...)
		refusals = append(refusals, owner(NoCandidate, "", a.describeLackOfCandidates(), a.moreCandidatesAdvice(a.vacancyOf(m.Host), 1)))
	}
	if len(refusals) > 0 {
		return nil, refusals
	}

	best := ranked[0]
	p := &Plan{Successor: best.Host, Ranked: after.formatRanking(best, ranked)}
	return p.because(after.describeNewcomer(best, place)), nil
}

// planSilentRemoval plans the first half of a replacement, if that is due and nothing is against it. Otherwise it returns
// nil, and noteSilentVoter tells the owner why.
func (a *assessment) planSilentRemoval() *Plan {
	m := a.in.findSilentVoter()
	if m == nil || a.in.timeUntilReplacement(m.ID) > 0 {
		return nil
	}
	p, _ := a.chooseSuccessorOfSilent(*m)
	if p == nil {
		return nil
	}

	p.Out, p.OutMember, p.Dead, p.Figures = m.Host, m.ID, true, figuresOf(nil)
	p.Steps = append(planSteps(RemoveDead, m.Host, ""),
		Step{Name: joinStep, Text: fmt.Sprintf("then give %s a vote at once, in a second operation", p.Successor)})
	return p.because(advice.Textf("%s has been silent for %s, and the order is to replace a voter after %s; %s", m.Host,
		text.EstimateInWords(a.in.silentTimeOf(m.ID).For.Std()), text.EstimateInWords(a.in.Policy.silenceLimit()), p.Reason()))
}

// checkSilentRemoval repeats the conditions of a replacement while its removal is open. None needs the owner, because the
// operation is undone if one lasts.
func (a *assessment) checkSilentRemoval(m Member) []Refusal {
	_, refusals := a.chooseSuccessorOfSilent(m)
	if left := a.in.timeUntilReplacement(m.ID); left > 0 {
		refusals = append(refusals, hold(NotDead, m.Host, "this controller has not watched "+m.Host+" for long enough", ""))
	}
	return each(refusals[:min(len(refusals), 1)], func(r Refusal) Refusal {
		return hold(r.Code, r.Subject, r.Summary, "wait: if that lasts, the operation is undone, and "+m.Host+" keeps its vote")
	})
}

// successorTime is how long after a removal only the chosen successor may get the vote. All windows begin anew then, and the
// host with the first samples need not be the best one.
const successorTime = 30 * time.Second

// planRefill plans the second half of a replacement: a vote for the chosen successor, or else for any safe host.
func (a *assessment) planRefill() wantedChange {
	w := wantedChange{kind: Grow}
	if w.plan, w.refusals = a.planGrow(); w.plan != nil {
		w.plan.because(advice.Textf("the fleet has %d of its %d voters after the removal of the silent voter %s; %s",
			len(a.in.View.Voters()), a.in.Policy.Target, a.unfinished.silent.host, w.plan.Reason()))
	}
	return w
}

// orderForRefill puts the candidates for an unfinished replacement in order. Those that have failed least often come first, so
// each gets its turn. Among those, the successor is the first, and the removed voter's host is the last.
func (a *assessment) orderForRefill(ranked []standing, lacks []Refusal) []standing {
	r := a.unfinished
	if r == nil {
		return ranked
	}
	isBeingMeasured := slices.ContainsFunc(lacks, func(x Refusal) bool { return x.Subject == r.successor && x.Code == SamplesMissing })
	if isBeingMeasured && a.in.Now.Sub(a.in.View.MembershipChanged).Abs() < successorTime {
		return nil
	}

	failures := func(host string) int {
		return count(a.history, func(o Operation) bool { return o.In == host && o.Failed() && r.isSame(o.facts().replacement) })
	}
	return slices.SortedStableFunc(slices.Values(ranked), func(x, y standing) int {
		return cmp.Or(cmp.Compare(failures(x.Host), failures(y.Host)),
			trueFirst(x.Host == r.successor, y.Host == r.successor), trueFirst(x.Host != r.silent.host, y.Host != r.silent.host))
	})
}

// hasOtherCandidate reports whether a host beside this one could get the vote of an unfinished replacement now.
func (a *assessment) hasOtherCandidate(host string) bool {
	ranked, _ := a.rankCandidates(a.relaxForRegrow(a.vacancyOf("")))
	return slices.ContainsFunc(ranked, func(s standing) bool { return s.Host != host })
}

// replacementOf returns the replacement that a new operation belongs to, or nil.
func (a *assessment) replacementOf(p Plan) *replacement {
	if p.Successor != "" {
		return &replacement{hostEvent{p.Out, a.in.Now}, p.Successor}
	}
	if isCleanUp := p.Dead && p.OutMember == ""; isCleanUp || p.Change() == Grow {
		return a.unfinished
	}
	return nil
}

// hasJustFailedCleanUp reports whether a replaced voter's host has lately failed to carry out an order, as with a hung disk.
// Another attempt would hold up every other change.
func (a *assessment) hasJustFailedCleanUp(host string) bool {
	wasReplaced := slices.ContainsFunc(a.history, func(o Operation) bool { return o.ReplacedVoter() == host })
	return wasReplaced && slices.ContainsFunc(a.history, func(o Operation) bool {
		return o.Dead && slices.Contains(o.Unable, host) && a.in.Now.Sub(o.Ended).Abs() < a.in.Policy.Cooldown()
	})
}
