package membership

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/strict"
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
	a := assess(in)

	// Without a usable view of the cluster, only the hosts can be judged.
	if refusals := checkView(in); refusals != nil {
		d := a.judgeHosts()
		a.completeDecision(&d, refusals)
		return d
	}

	// The destination comes first, because standbys are judged against it.
	a.findDestination()
	d := a.judgeHosts()
	d.Destination, d.WithBest = a.describeDestinations()
	d.FitVoters = a.countFitVoters(d.Verdicts)
	d.Tolerance = Tolerance(d.Voters, d.FitVoters)
	a.checkReads(&d)

	var refusals []Refusal
	switch {
	case in.Open != nil:
		refusals = a.decideNextStep(&d)
	case !in.Policy.Distro().MovesVotes:
		d.Leadership = a.decideLeadership()
		refusals = a.checkExternalEtcd()
	default:
		d.Leadership = a.decideLeadership()
		refusals = a.decideChange(&d)
	}

	a.completeDecision(&d, refusals)
	return d
}

// judgeHosts begins a decision with the verdicts, the warnings and the open operation.
func (a *assessment) judgeHosts() Decision {
	in := &a.in
	d := Decision{At: in.Now, Mode: in.knownMode(), Voters: len(in.View.Voters()), Shared: a.shared}
	d.Permitted = in.View.Error == "" && in.isPermitted()
	if in.Open != nil {
		d.Operation = new(*in.Open)
	}

	a.collectWarnings(&d)

	d.Verdicts = make([]fitness.Verdict, 0, len(a.names)) // never null in JSON
	for _, name := range a.names {
		d.Verdicts = append(d.Verdicts, a.verdict(name))
	}
	return d
}

// decideNextStep gives a decision the next step of the open operation, and returns what delays it. While an operation is
// open, nothing else is decided.
func (a *assessment) decideNextStep(d *Decision) []Refusal {
	if a.in.LeaseTaken() {
		if refusals := guardLeases(a.in); refusals != nil {
			return refusals
		}
	}

	op, step, refusals := a.advanceOperation()
	d.Operation, d.Step = &op, step
	return refusals
}

// checkExternalEtcd returns the refusals for a cluster whose votes somebody else changes.
func (a *assessment) checkExternalEtcd() []Refusal {
	if a.in.Request != nil {
		return []Refusal{rejected(ExternalEtcd, "", "somebody else runs etcd, so Suffrage changes no votes",
			advice.Textf("add and remove members yourself; to move the leader: %s", advice.Run("suffrage lead HOST")))}
	}
	return a.checkGuardTable(clusterGuards, change{kind: Lead}, planning)
}

// decideChange gives a decision the plan for the wanted change, and returns the refusals against it.
func (a *assessment) decideChange(d *Decision) []Refusal {
	w := a.findWantedChange()
	d.Plan = w.plan
	if w.kind == Resize { // the target is reached or rejected, so there is no change to check
		return w.refusals
	}

	c := a.changeForGuards(w)
	refusals := slices.Concat(w.refusals, a.checkGuards(c, planning))

	// Some guards stop only the controller. An owner who asks for the change gets a warning.
	againstAutomatic := a.checkGuards(c, automatic)
	if a.in.Request == nil && a.unfinished == nil {
		refusals = append(refusals, againstAutomatic...)
	} else if d.Plan != nil {
		for _, r := range againstAutomatic {
			summary := "Suffrage would not make this change by itself: " + r.Summary
			d.addCautions(Caution{Code: "only-on-request", Summary: summary, Text: advice.From(r.String())})
		}
	}

	if d.Plan != nil && len(refusals) == 0 {
		a.completePlan(d.Plan)
	}
	return refusals
}

// completePlan adds a plan's side effects, and puts its steps in order.
func (a *assessment) completePlan(p *Plan) {
	sideEffects := a.blindSpotsClause(p) + a.zoneRiskClause(p) + a.sharedMachineClause(p) + a.in.failedStartClause(p) +
		a.unsteadyClause(p) + a.unknownFlagsClause(p) + a.in.upgradePlansClause(p) + a.in.podsClause(p.LosesAPIServer())
	p.because(advice.Textf("%s%s", p.Reason(), sideEffects))
	p.SideEffects = strings.TrimPrefix(sideEffects, reasonSeparator)
	p.Caveats = append(a.findZoneKeeper(p), a.in.warnEviction(*p)...)
	p.Notes = a.in.workloadNotes(*p)
	a.orderSteps(p)
}

// completeDecision sets the kind of a decision, and adds what else the owner should know.
func (a *assessment) completeDecision(d *Decision, refusals []Refusal) {
	if d.Plan != nil && d.Plan.Goal == nil {
		d.Destination, d.WithBest = nil, nil // another change comes first, and the fleet will differ after it
	}
	d.conclude(refusals, a.in)
	a.nameWorstFirst(d.Refusals)
	d.K3sProblems = a.findK3sProblems(*d)

	if a.in.Open == nil {
		a.noteGathering(d)
	}
	if a.in.Open == nil && checkView(a.in) == nil {
		a.noteReplacement(d)
	}

	choosesVoters := a.in.Open == nil && a.in.Request == nil
	if a.troubles != nil && choosesVoters {
		if d.WithBest != nil {
			a.noteBestBlocked(d)
		}
		a.noteMissedGain(d)
		a.noteLostZone(d)
		a.noteLeaderPauses(d)
	}

	if p := a.planReturnedCleanUp(); p != nil && !d.takesOut(p.Out) {
		d.addCautions(wholeCaution("clean-up-owed", p.Why))
	}
	d.SetCautions(d.Cautions)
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
	if a.unfinished != nil {
		return a.planRefill()
	}
	if p := a.planSilentRemoval(); p != nil {
		return wantedChange{kind: RemoveDead, plan: p}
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
		if q := a.in.Request; q == nil || q.Change() == Resize { // any other request ends with its refusal: see Request.Over
			c.planClause = "; this plan waits: " + p.String()
		}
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
	if !a.in.View.HasAgents() { // there are no agents, so nobody measures them
		return len(respondingVoters(a.in.View))
	}
	return count(verdicts, func(v fitness.Verdict) bool {
		return a.isVoter(v.Host) && a.in.View.voterAnswers(v.Host) && (v.Status == fitness.Fit || v.Status == fitness.Marginal)
	})
}

// Limits for the contents of inputs. With them, reading a file takes a small multiple of its
// size in memory. A file that Suffrage wrote has at least 106 bytes for each object, without
// white space, and at most 200 ended operations.
const (
	minBytesPerObject = 24
	maxOperations     = 2000
	maxHosts          = 2000 // twice what a host list may have
	maxMembers        = 100_000
	maxReadings       = 300_000
	maxTexts          = 5_000_000
)

// ReadInputs reads the JSON form strictly. It refuses an unknown key, a key that stands twice,
// an impossible value, another version, and anything after the value. The error names the line
// and the key.
func ReadInputs(data []byte) (Inputs, error) {
	var in Inputs
	if n := bytes.Count(data, []byte("{")); n > (64<<10+len(data))/minBytesPerObject {
		return in, fmt.Errorf("membership: inputs: found %d objects {...} in %d bytes; allowed: one for each %d bytes",
			n, len(data), minBytesPerObject)
	}
	err := strict.JSON(data, MaxInputs, &in, strict.AtMost[Operation](maxOperations), strict.AtMost[Host](maxHosts),
		strict.AtMost[Member](maxMembers), strict.AtMost[fitness.Reading](maxReadings), strict.AtMost[string](maxTexts))
	if err != nil || in.Version != InputsVersion {
		return Inputs{}, fmt.Errorf("membership: inputs: %w", strict.ExplainVersion(data, InputsVersion, err))
	}
	if err := in.validate(data); err != nil {
		return Inputs{}, fmt.Errorf("membership: inputs: %w", err)
	}
	in.View.MergeZones()
	return in, nil
}
