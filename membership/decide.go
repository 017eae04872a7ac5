package membership

import (
	"cmp"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// Decide says what should be done. The same inputs give the same decision, in whatever order
// their slices come.
//
// Decide first chooses the destination, the hosts that should vote (place_route.go). It plans the
// next swap towards them if no guard refuses, the cooldown is over, and that swap's candidate has
// been fit for a whole window. If memory is the only problem and K3s runs etcd, a regrade comes
// first. If it plans nothing although something is wrong, it gives all the reasons, not only
// the first.
//
// While the owner has an open request, only that is planned or refused. Exception: a step up
// that the request waits for.
func Decide(in Inputs) Decision {
	a, refusals := assess(in), checkView(in)
	if refusals == nil {
		a.findDestination()
	}
	d := Decision{At: in.Now, Mode: in.knownMode(), Voters: len(in.View.Voters()), Shared: a.shared,
		Verdicts: make([]fitness.Verdict, 0, len(a.names))} // never null in JSON
	a.collectWarnings(&d)
	d.Permitted = in.View.Error == "" && in.isPermitted()
	for _, name := range a.names {
		d.Verdicts = append(d.Verdicts, a.verdict(name))
	}
	if refusals == nil {
		d.Destination, d.WithBest = a.describeDestinations()
		d.FitVoters = a.countFitVoters(d.Verdicts)
		d.Tolerance = Tolerance(d.Voters, d.FitVoters)
	}
	switch {
	case in.Open != nil:
		op := *in.Open
		if refusals == nil && in.LeaseTaken() {
			refusals = guardLeases(in)
		}
		if refusals == nil {
			op, d.Step, refusals = a.advanceOperation()
		}
		d.Operation = &op // while one is open, nothing else is decided
	case refusals == nil && !in.Policy.Distro().MovesVotes: // somebody else changes the votes
		d.Leadership, refusals = a.decideLeadership(), a.checkGuardTable(clusterGuards, change{kind: Lead}, planning)
		if in.Request != nil {
			refusals = []Refusal{rejected(ExternalEtcd, "", "somebody else runs etcd, so Suffrage changes no votes",
				advice.Textf("add and remove members yourself; to move the leader: %s", advice.Run("suffrage lead HOST")))}
		}
	case refusals == nil:
		d.Leadership = a.decideLeadership()
		w := a.findWantedChange()
		c := a.changeForGuards(w)
		d.Plan, refusals = w.plan, w.refusals
		if w.kind == Resize { // the target is reached or rejected, so there is no change to check
			break
		}
		refusals = append(refusals, a.checkGuards(c, planning)...)
		if own := a.checkGuards(c, automatic); in.Request == nil {
			refusals = append(refusals, own...)
		} else if d.Plan != nil {
			d.Warnings = append(d.Warnings, each(own, Refusal.String)...)
		}
		if d.Plan != nil && len(refusals) == 0 {
			d.Plan.because(advice.Textf("%s%s%s", d.Plan.Reason(), a.zoneRiskClause(d.Plan), in.podsClause(d.Plan.LosesAPIServer())))
			d.Plan.Notes = in.workloadNotes(*d.Plan)
			a.orderSteps(d.Plan)
		}
	}
	if p := d.Plan; p != nil && p.Goal == nil {
		d.Destination, d.WithBest = nil, nil // another change comes first, and the fleet will differ after it
	}
	d.conclude(refusals, in)
	d.K3sProblems = a.findK3sProblems(d)
	if a.troubles != nil && in.Open == nil && in.Request == nil {
		if d.WithBest != nil {
			a.noteBestBlocked(&d)
		}
		a.noteMissedGain(&d)
	}
	if p := a.planReturnedCleanUp(); p != nil && !d.takesOut(p.Out) {
		d.Warnings = append(d.Warnings, p.Why)
	}
	return d
}

// wantedChange is a change that the owner or the readings call for, with its own refusals. The guards add
// theirs later.
type wantedChange struct {
	// kind is set without a plan too: the owner may ask for something impossible.
	kind     ChangeKind
	plan     *Plan
	refusals []Refusal
}

// findWantedChange returns the change that the owner requests, or else the one that the readings call for.
func (a *assessment) findWantedChange() wantedChange {
	q := a.in.Request
	// A request for a number of voters may wait for the host that is cleaned up.
	if p := a.planReturnedCleanUp(); p != nil && (q == nil || q.Change() == Resize) {
		return wantedChange{kind: RemoveDead, plan: p}
	}
	if q != nil {
		return a.planRequest(*q)
	}
	if guardCommonCause(a, change{}) != nil {
		return wantedChange{}
	}
	return a.planAutomaticChange()
}

// planAutomaticChange returns the change that the measurements require. A server with enough memory steps up. A
// server whose only problem is memory pressure steps down, because that keeps its vote and its data.
// Everything else needs a swap. So does a server whose step down is refused.
func (a *assessment) planAutomaticChange() wantedChange {
	var refusals []Refusal
	for _, p := range a.dueRegrades() {
		w := wantedChange{kind: p.Change(), plan: p}
		why := a.checkGuardTable(gradeGuards, a.changeForGuards(w), planning)
		if len(why) == 0 {
			return w
		}
		if !a.hasOnlySharedTrouble(p.Regrade) {
			refusals = append(refusals, why...)
		}
	}
	plan, why := a.planNextSwap()
	if plan == nil {
		return wantedChange{refusals: append(why, refusals...)}
	}
	return wantedChange{kind: Swap, plan: plan, refusals: why}
}

// changeForGuards describes a wanted change as the guards need it.
func (a *assessment) changeForGuards(w wantedChange) change {
	c := change{kind: w.kind}
	if p := w.plan; p != nil {
		c.planClause = "; this plan waits: " + p.String()
		c.leaves = a.in.View.member(cmp.Or(p.OutMember, p.Member))
		c.onlyCleansUp = p.Dead && p.OutMember == ""
	}
	return c
}

// conclude sets the kind of the decision, its refusals, and since when it has been the same.
func (d *Decision) conclude(refusals []Refusal, in Inputs) {
	d.Refusals = finalizeRefusals(refusals, in)
	switch {
	case d.Step != nil: // a refusal beside it says that a host fails to do it
		d.Kind = StepNext
	case len(d.Refusals) > 0:
		d.Kind, d.Plan = Refused, nil
	case d.Plan != nil:
		d.Kind = Planned
	default:
		d.Kind = Steady
	}
	d.Since = in.Now
	if in.Previous != nil && sortKeyWords(in.Previous.Key) == sortKeyWords(d.Key()) {
		d.Since = earlier(in.Previous.Since, in.Now)
	}
}

// countFitVoters counts the voters that answer and may keep their vote. Two voters on one host count
// as one.
func (a *assessment) countFitVoters(verdicts []fitness.Verdict) int {
	if a.in.View.Trips != nil { // there are no agents, so nobody measures them
		return len(respondingVoters(a.in.View))
	}
	return count(verdicts, func(v fitness.Verdict) bool {
		return a.isVoter(v.Host) && a.in.View.voterAnswers(v.Host) && (v.Status == fitness.Fit || v.Status == fitness.Marginal)
	})
}
