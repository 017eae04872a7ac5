package membership

import (
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// planRequest plans the change that the owner requests, or refuses it.
func (a *assessment) planRequest(q Request) wantedChange {
	switch q.Change() {
	case RemoveDead:
		return a.planRemoveDead(q)
	case Resize:
		return a.planResize(q)
	case StepUp, StepDown:
		return a.planRequestedRegrade(q)
	}
	return a.planRequestedSwap(q)
}

// planRequestedSwap plans the swap that the owner requests, and lists the refusals about its two hosts. The
// outgoing voter may be fit: the owner decides.
func (a *assessment) planRequestedSwap(q Request) wantedChange {
	w := wantedChange{kind: Swap, refusals: a.checkRequestAge(q)}
	reject := func(c Code, subject, detail string, next advice.Text) {
		w.refusals = append(w.refusals, rejected(c, subject, detail, next))
	}
	if !a.isVoter(q.Out) {
		reject(NotAVoter, q.Out, q.Out+" has no vote", whoVotes)
	} else if r := a.checkMayLoseVote(q.Out); r != nil {
		reject(r.Code, q.Out, r.Summary, r.NextStep())
	}
	var standing standing
	var goal *Goal
	place := a.vacancyOf(q.Out)
	// A swap towards the destination is judged against that, whoever asks for it.
	if r := a.route; r != nil && !slices.Contains(r.voters, q.Out) {
		if m := lists.Find(r.swaps, func(m routeSwap) bool { return m.In == q.In }); m != nil {
			place.beside, place.tolerated, goal = m.place.beside, m.place.tolerated, a.goalOf(r, *m)
		}
	}
	switch h := a.hosts[q.In]; {
	case h == nil:
		reject(NoCandidate, q.In, q.In+" is not in the host list", advice.Textf("to see the hosts: %s", advice.Run("suffrage host list")))
	case a.listed[q.In]:
		reject(NoCandidate, q.In, q.In+" is already a member of etcd",
			advice.Textf("to see the standbys: %s", advice.Run("suffrage status")))
	case !h.Mark.IsEligible():
		reject(NoCandidate, q.In, q.In+" is not marked eligible", advice.From(advice.Run("suffrage host eligible %s", q.In)))
	default:
		s, r := a.judgeCandidate(q.In, place)
		standing = s
		if r != nil {
			r.Kind = Reject
			w.refusals = append(w.refusals, *r)
		}
	}
	why := q.describeReason("asked for it")
	if bad := a.violations(q.Out); len(bad) > 0 {
		why += fmt.Sprintf("; %s is unfit: %s", q.Out, describeReadings(bad, 3))
	}
	w.plan = &Plan{Out: q.Out, In: q.In, OutMember: a.memberID[q.Out], Figures: figuresOf(a.violations(q.Out)),
		Steps: a.withStepDown(Swap, q.Out, planSteps(Swap, q.Out, q.In)), Ranked: a.formatRanking(standing, nil), Goal: goal}
	w.plan.because(advice.Textf("%s; %s", why, a.describeNewcomer(standing, place)))
	return w
}

// checkRequestAge refuses a request that no controller took up in time.
func (a *assessment) checkRequestAge(q Request) []Refusal {
	if a.in.Now.Sub(q.At) <= RequestTime {
		return nil
	}
	return []Refusal{rejected(RequestOld, "",
		fmt.Sprintf("%s at %s, was not started within %s", q, text.ShortUTC(q.At), RequestTime),
		advice.Textf("ask again: %s", q.CommandLine()))}
}

// describeReason says who made the request and why: "anna asked for it: new rack".
func (r Request) describeReason(what string) string {
	why := r.By + " " + what
	if r.Reason != "" {
		why += ": " + r.Reason
	}
	return why
}
