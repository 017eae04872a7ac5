package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// This file says what Suffrage does about the voters' troubles, and what is in its way.

// moveCodes are the refusals that mean nothing without a change that they delay.
var moveCodes = []membership.Code{
	membership.Pinned, membership.UnmanagedVoter, membership.NoCandidate, membership.NotQualified, membership.NotHeld,
	membership.ManyUnfit, membership.Futile, membership.CooldownRunning, membership.SnapshotDue, membership.Quarantine,
	membership.OnlyController, membership.DrainFailed, membership.DiskSpace, membership.DatastorePresent, membership.ReplacingCA,
	membership.DataUncompared, membership.NoTolerance, membership.NoRemovalActor,
}

// moveNotes are the warnings about the choice of the voters.
var moveNotes = []membership.NoteCode{
	membership.LimitShared, membership.MarksMissing, membership.GainBlocked, membership.BestBlocked, membership.RecordsShort,
	membership.VotesGather,
}

func delaysMove(r membership.Refusal) bool {
	return r.WaitingVoter != "" || r.Kind == membership.Reject || slices.Contains(moveCodes, r.Code)
}

// tellVotes makes an item of each trouble of the voters. A change joins the item of the voter that it helps.
func (e *explainer) tellVotes() {
	groups := groupBy(e.findTroubles(), trouble.key)
	var items []*Item
	for _, group := range groups {
		items = append(items, new(e.describeTroubles(group)))
	}
	for _, f := range e.findings {
		if !IsSlowness(f) { // it names no voter that runs
			item := &Item{Severity: Warning}
			item.tell(f.Summary, f.Evidence)
			item.AddSteps(f.Next)
			items = append(items, item)
		}
	}

	itemOf := func(hosts ...string) *Item {
		for _, item := range items {
			if slices.ContainsFunc(item.Hosts, func(h string) bool { return slices.Contains(hosts, h) }) {
				return item
			}
		}
		items = append(items, &Item{Severity: Notice})
		return items[len(items)-1]
	}
	if len(groups) > 0 && groups[0][0].excess() > 0 && e.Decision.Operation == nil {
		e.tellWrite(items[0])
	}

	e.tellChange(itemOf)
	for i, group := range groups {
		e.tellWhyVotesStay(items[i], group[0])
	}
	e.tellLeader(itemOf)
	e.tellOtherGains(itemOf)

	for i, item := range items {
		isLeftToOwner := i < len(groups) && groups[i][0].isUnfit && len(item.Steps) == 0 && !slices.ContainsFunc(item.Hosts, e.losesVote)
		if isLeftToOwner {
			item.addStep(adviseRepair(item.Hosts, groups[i][0].worst[0]))
			if hasNoSpare := len(e.Inputs.View.Hosts) == e.Decision.Voters; hasNoSpare && e.Inputs.Policy.Distro().Embedded {
				item.addStep(advice.From("for what else helps without a spare host, see docs/4-operate/no-spare.md"))
			}
		}
		for _, c := range item.caveats {
			item.respond("After such a move, " + c.Summary + ".")
			item.AddSteps(c.Next)
		}
		if len(item.Problem) > 0 || item.Response != "" {
			e.items = append(e.items, *item)
		}
	}
}

// itemFinder returns the item about the trouble of one of these hosts, or else a new one.
type itemFinder func(hosts ...string) *Item

// losesVote reports whether the operation, the plan or the swaps after it deal with a voter.
func (e *explainer) losesVote(host string) bool {
	d := e.Decision
	inOperation := d.Operation != nil && slices.Contains(d.Operation.About(), host)
	inPlan := d.Plan != nil && (d.Plan.Out == host || d.Plan.Regrade == host)
	return inOperation || inPlan || d.Destination != nil && !slices.Contains(d.Destination.Voters, host)
}

// tellChange tells of the one change that is under way, planned, asked for, or wanted.
func (e *explainer) tellChange(itemOf itemFinder) {
	d := e.Decision
	switch {
	case d.Operation != nil:
		e.tellOperation(itemOf(d.Operation.Out, d.Operation.Regrade))
	case d.Plan != nil:
		e.tellPlan(itemOf(d.Plan.Out, d.Plan.Regrade))
	case e.Inputs.Request != nil:
		item := itemOf(e.Inputs.Request.Out)
		e.tellRequest(item)
		e.tellObstacles(item, take(&e.refusals, delaysMove))
	case d.Destination != nil:
		e.tellDelayedSwap(itemOf)
	case d.OutOfReach != nil && d.WithBest == nil:
		e.tellOutOfReach(itemOf)
	}
}

// tellDelayedSwap tells of a destination whose next swap is refused.
func (e *explainer) tellDelayedSwap(itemOf itemFinder) {
	d := e.Decision
	outs, _ := e.exchangesOf(d.Destination)
	item := itemOf(outs...)
	e.tellOffer(item, d.Destination, "")

	obstacles := take(&e.refusals, func(r membership.Refusal) bool {
		keepsOtherVoter := e.isVoter(r.Subject) && !slices.Contains(outs, r.Subject) && r.Code != membership.SnapshotDue
		return delaysMove(r) && !keepsOtherVoter
	})
	e.tellObstacles(item, obstacles)

	// Other items tell of the remaining refusals.
	others := WithoutConsequences(d.Refusals)
	switch {
	case len(obstacles) > 0 || len(others) == 0 || len(WaitingVoters(d.Refusals)) > 0:
	case others[0].Code == membership.Paused:
		item.respond("But Suffrage is paused.")
	case others[0].Code == membership.SamplesMissing:
		item.respond("But Suffrage has to measure the voters first.")
	case e.isVoter(others[0].Subject):
		item.respond("But the trouble of " + others[0].Subject + " has to end first.")
	default:
		item.respond("But the other trouble has to end first.")
	}
}

// describeChange says what a change does, after "Suffrage would" and after "Suffrage is".
func describeChange(p membership.Plan) (would, is string) {
	verbs, object := [2]string{"move", "moving"}, p.Out+"'s vote to "+p.In
	switch p.Change() {
	case membership.Grow:
		verbs, object = [2]string{"give", "giving"}, p.In+" a vote"
	case membership.Shrink:
		verbs, object = [2]string{"take", "taking"}, p.Out+"'s vote away"
	case membership.RemoveDead:
		verbs, object = [2]string{"remove", "removing"}, "the dead voter "+p.Out
		if p.OutMember == "" {
			verbs, object = [2]string{"clean", "cleaning"}, "up "+p.Out+", so that it is a standby again"
		}
	case membership.StepDown:
		verbs, object = [2]string{"stop", "stopping"}, "the API server on "+p.Regrade+", which keeps its vote"
	case membership.StepUp:
		verbs, object = [2]string{"start", "starting"}, "the API server on "+p.Regrade+" again"
	}
	return verbs[0] + " " + object, verbs[1] + " " + object
}

// willSoon begins a sentence about a change that the mode allows.
func (e *explainer) willSoon() string {
	if e.IsPreview {
		return "Suffrage would "
	}
	return "Suffrage is about to "
}

func (e *explainer) tellRequest(item *Item) {
	if q := e.Inputs.Request; q != nil {
		item.tell(fmt.Sprintf("There is a request by %s from %s ago: %s.", q.By, e.age(q.At), q.Title()))
	}
}

func (e *explainer) tellPlan(item *Item) {
	d := e.Decision
	item.HasPlan = true
	e.tellRequest(item)
	if d.Destination != nil {
		e.tellGainIfNoTrouble(item, d.Destination)
	}
	if isCleanUp := d.Plan.Dead && d.Plan.OutMember == ""; isCleanUp || len(item.Problem) == 0 {
		item.tell(e.sentence(membership.FirstReason(d.Plan.Why)))
	}
	if d.Plan.Dead {
		item.Severity = Warning
	}

	if g := d.Plan.Goal; g != nil && g.Best && g.Gain && d.Destination != nil && d.Destination.Gain() != "" {
		item.respond("With the placement best, faster writes are reason enough to move a vote.")
	}
	would, _ := describeChange(*d.Plan)
	if d.MayAct() {
		item.respond(e.willSoon() + would + ".")
	} else {
		item.respond("In mode active, Suffrage would " + would + ".")
		item.addStep(advice.Textf("if Suffrage should move votes: %s", advice.Run("suffrage mode active")))
	}

	if to := d.Destination; to != nil {
		item.respond(e.describeLaterSwaps(to, d.Plan.Out, d.Plan.In), describeGain(to))
		e.tellGathering(item, to)
	}
	item.respond(e.sentence(d.Plan.SideEffects))
}

// describeLaterSwaps names the swaps that follow one, or returns "".
func (e *explainer) describeLaterSwaps(to *membership.Destination, out, in string) string {
	var outs, ins subject
	for _, x := range to.Swaps {
		if x.Out != out && x.In != in {
			outs, ins = append(outs, x.Out), append(ins, x.In)
		}
	}
	if len(outs) == 0 {
		return ""
	}
	slices.Sort(outs)
	slices.Sort(ins)
	return e.sentencef("after that, %s %s to %s; all that takes about %s",
		outs.possessive("vote"), outs.choose("goes", "go"), ins, text.EstimateInWords(to.Takes.Std()))
}

// exchangesOf returns the voters that a destination lacks, and its new ones.
func (e *explainer) exchangesOf(to *membership.Destination) (outs, ins subject) {
	for _, m := range e.Inputs.View.Voters() {
		if !slices.Contains(to.Voters, m.Host) {
			outs = append(outs, m.Host)
		}
	}
	slices.Sort(outs)
	return outs, slices.DeleteFunc(slices.Clone(to.Voters), e.isVoter)
}

// tellOffer says which hosts could take which votes, and what that would gain. The condition begins the sentence.
func (e *explainer) tellOffer(item *Item, to *membership.Destination, condition string) {
	outs, ins := e.exchangesOf(to)
	e.tellGainIfNoTrouble(item, to)
	item.respond(e.sentencef("%s%s could take %s", condition, ins, outs.possessive("vote")), describeGain(to))
	item.hasObstacle = false
	e.tellGathering(item, to)
}

// tellGainIfNoTrouble gives a reason to an item that has no trouble to tell.
func (e *explainer) tellGainIfNoTrouble(item *Item, to *membership.Destination) {
	if len(item.Problem) == 0 && to.Gain() != "" {
		item.tell("Other voters would make writes faster.")
	}
	if to.Gain() != "" {
		e.tellWrite(item)
	}
}

func (e *explainer) tellGathering(item *Item, to *membership.Destination) {
	if to.Gathered != nil {
		item.caveats = append(item.caveats, e.takeCautions(membership.VotesGather)...)
	}
}

// object continues a response with what is in its way. Only the first obstacle of an offer needs a conjunction.
func (e *explainer) object(item *Item, clause string) {
	switch {
	case item.hasObstacle:
	case item.Response == "":
		clause = "Suffrage moves no vote now, because " + clause
	default:
		clause = "But " + clause
	}
	item.respond(e.sentence(clause))
	item.hasObstacle = true
}

// tellObstacles continues a response with the refusals that are in its way.
func (e *explainer) tellObstacles(item *Item, refusals []membership.Refusal) {
	item.addCodes(refusals)
	for _, shared := range shareRefusals(refusals) {
		r := shared.First
		isNewTrouble := r.Code == membership.NotHeld && e.isVoter(r.Subject)
		if isNewTrouble && item.hasObstacle { // waiting would not end the other obstacle
			continue
		}
		e.object(item, summaryOf(r))
		item.respond(shared.Others)
		item.Severity = max(item.Severity, severityOf(r))

		// The summary of these says all that there is to wait for.
		onlyWaits := !r.NextStep().Has() && (r.Code == membership.CooldownRunning || r.Code == membership.SamplesMissing)
		if hasRemedy := isNewTrouble && len(item.Steps) > 0; !onlyWaits && !hasRemedy {
			item.AddSteps(r.NextStep())
		}
	}
}

// tellWhyVotesStay adds to the item of some voters what keeps their votes there.
func (e *explainer) tellWhyVotesStay(item *Item, t trouble) {
	e.tellObstacles(item, take(&e.refusals, func(r membership.Refusal) bool {
		about := append(strings.Split(r.Subject, ","), r.WaitingVoter)
		isGeneral := r.Code == membership.Futile
		return delaysMove(r) && (isGeneral || slices.ContainsFunc(about, func(h string) bool { return slices.Contains(item.Hosts, h) }))
	}))

	for _, c := range take(&e.cautions, func(c membership.Caution) bool {
		isAlike := func(r fitness.Reason) bool {
			return aspectOfSignal(r.Signal) == aspectOfSignal(fitness.Signal(c.Subject))
		}
		return c.Code == membership.LimitShared && slices.ContainsFunc(t.worst, isAlike)
	}) {
		item.respond(e.sentence(c.Summary))
		item.AddSteps(c.Next)
	}

	waits := slices.ContainsFunc(WaitingVoters(e.Decision.Refusals), func(h string) bool { return slices.Contains(item.Hosts, h) })
	if off := subject(OffVoters(e.Decision.Refusals)); waits {
		item.respond(e.sentencef("%s can move only when %s %s back", subject(item.Hosts).possessive("vote"), off, off.choose("is", "are")))
	}
}
