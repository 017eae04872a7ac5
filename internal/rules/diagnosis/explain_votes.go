package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// This file says what Suffrage does about the voters' troubles, and what is in its way.

// moveCodes are the refusals that mean nothing without a change that they delay.
var moveCodes = []membership.Code{
	membership.Pinned, membership.UnmanagedVoter, membership.NoCandidate, membership.NotQualified, membership.NotHeld,
	membership.ManyUnfit, membership.Futile, membership.CooldownRunning, membership.SnapshotDue, membership.Quarantine,
	membership.OnlyController, membership.DrainFailed, membership.DiskSpace, membership.DatastorePresent, membership.ReplacingCA,
	membership.DataUncompared, membership.NoTolerance, membership.NoRemovalActor, membership.SharedMachine, membership.UpgradePlan,
	membership.VoterUnsteady,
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
	groups := lists.GroupBy(e.takeTroubles(), e.keyOf)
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
		switch {
		case !isLeftToOwner:
		case e.isNewBesideChange(item.Hosts):
			item.respond("That is too new to move a vote, and may pass.")
		default:
			item.addStep(e.adviseRepair(item.Hosts, groups[i][0].worst[0]))
			if hasNoSpare := len(e.Inputs.View.Hosts) == e.Decision.Voters; hasNoSpare && e.Inputs.Policy.Distro().Embedded {
				item.addStep(advice.From("for what else helps without a spare host, see docs/4-operate/no-spare.md"))
			}
		}
		if i < len(groups) {
			e.tellPriority(item, groups[i][0])
		}
		if item.laterOffer != "" {
			item.respond(item.laterOffer)
			item.waits = false // that says what follows
		}
		for _, c := range item.caveats {
			item.hasLoss = true
			item.respond("After such a move, " + c.Summary + ".")
			item.AddSteps(c.Next)
		}
		if len(item.Problem) > 0 || item.Response != "" {
			e.items = append(e.items, *item)
		}
	}
}

// isNewBesideChange reports whether Suffrage deals with another voter, and these have been unfit for less than a whole window.
// No refusal says that then.
func (e *explainer) isNewBesideChange(hosts []string) bool {
	hasLasted := slices.ContainsFunc(hosts, func(host string) bool { return e.verdictOf(host).Whole })
	return !hasLasted && (e.Decision.Plan != nil || e.Decision.Operation != nil)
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
		if slices.ContainsFunc(d.Refusals, func(r membership.Refusal) bool { return r.Kind == membership.Reject }) {
			item.respond("The request ends here. Once that has changed, you can ask again.")
			item.waits = false
		}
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
	if item.afterWait = "Once that is over, only the mode keeps the vote there."; d.MayAct() {
		item.afterWait = "Once that is over, Suffrage moves the vote."
	}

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
		e.object(item, "Suffrage is paused")
	case others[0].Code == membership.SamplesMissing:
		e.object(item, "Suffrage has to measure the voters first")
	case e.isVoter(others[0].Subject):
		e.object(item, "the trouble of "+others[0].Subject+" has to end first")
	default:
		e.object(item, "the other trouble has to end first")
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
		if p.Successor != "" {
			object = "the silent voter " + p.Out + ", and then give its vote to " + p.Successor
		}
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

	if g := d.Plan.Goal; g != nil && g.Best && g.Gain && d.Destination != nil && d.Destination.IsFaster() {
		item.respond("With the placement best, faster writes are reason enough to move a vote.")
	}
	would, _ := describeChange(*d.Plan)
	if d.MayAct() {
		item.respond(e.willSoon() + would + ".")
		item.isBeingCured = true
	} else {
		item.respond("In mode active, Suffrage would " + would + ".")
		item.addStep(advice.Textf("if Suffrage should move votes: %s", advice.Run("suffrage mode active")))
	}

	if to := d.Destination; to != nil {
		item.respond(e.describeLaterSwaps(to, d.Plan.Out, d.Plan.In), describeGain(to))
		e.tellGathering(item, to)
	}
	e.tellReversal(item, d.Plan.Out, d.Plan.In)
	if d.Destination != nil && len(item.Hosts) == 0 { // its reason has said that the memory is safe
		e.takeNoteOfSafeMemory(d.Plan.Out)
	}

	item.respond(e.sentence(d.Plan.SideEffects))
	item.hasLoss = item.hasLoss || d.Plan.SideEffects != "" || d.Plan.Change() == membership.StepDown
	for _, c := range d.Plan.Caveats {
		item.respond(e.sentence(c.Summary))
		item.AddSteps(c.Next)
	}
}

// reversalMemory is how long after the owner's swap a move in the other direction is a surprise.
const reversalMemory = 7 * 24 * time.Hour

// findReversedSwap returns the owner's swap that a move of Suffrage's own would reverse, or nil.
func (e *explainer) findReversedSwap(out, in string) (last *membership.Operation) {
	for i, op := range e.Inputs.Operations {
		isOpposite := op.Out == in || op.In == out && e.verdictOf(out).Status != fitness.Unfit
		if op.Outcome == membership.Completed && op.Change() == membership.Swap && isOpposite && (last == nil || op.Ended.After(last.Ended)) {
			last = &e.Inputs.Operations[i]
		}
	}
	if last == nil || e.Inputs.Request != nil || !isByOwner(*last) || e.Inputs.Now.Sub(last.Ended) > reversalMemory {
		return nil
	}
	return last
}

func isByOwner(op membership.Operation) bool { return op.By != membership.ByController && op.By != "" }

// tellReversal says so if a move reverses a swap that the owner has asked for, and how to keep that swap.
func (e *explainer) tellReversal(item *Item, out, in string) {
	op := e.findReversedSwap(out, in)
	if op == nil {
		return
	}

	item.hasLoss = true
	item.respond(fmt.Sprintf("That reverses the swap from %s to %s, which %s asked for %s ago.", op.Out, op.In, op.By, e.age(op.Ended)))
	if e.Decision.Operation != nil { // a mark does not stop that
		return
	}
	if op.In == out && e.verdictOf(out).Status != fitness.Unfit {
		item.addStep(advice.Textf("to keep the vote on %s: %s", out, advice.Run("suffrage host pin %s", out)))
	}
	if op.Out == in {
		item.addStep(advice.Textf("to keep %s without a vote: %s", in, advice.Run("suffrage host ineligible %s", in)))
	}
}

// takeNoteOfSafeMemory drops the note that some voters' memory is safe, if it names one of these hosts.
func (e *explainer) takeNoteOfSafeMemory(hosts ...string) {
	take(&e.cautions, func(c membership.Caution) bool {
		return c.Code == membership.MemoryAccepted && namesAny(c.Subject, hosts)
	})
}

// namesAny reports whether the subject of a refusal or a warning has one of these hosts.
func namesAny(subject string, hosts []string) bool {
	return slices.ContainsFunc(strings.Split(subject, ","), func(h string) bool { return slices.Contains(hosts, h) })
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

// tellOffer says which hosts could take which votes, and what that would gain. The condition begins the sentence. If one of
// those hosts is refused, the offer waits until the response has said why.
func (e *explainer) tellOffer(item *Item, to *membership.Destination, condition string) {
	outs, ins := e.exchangesOf(to)
	e.tellGainIfNoTrouble(item, to)
	e.tellGathering(item, to)

	offer := fmt.Sprintf("%s could take %s", ins, outs.possessive("vote"))
	if item.hasObstacle = e.isRefused(ins); item.hasObstacle {
		item.laterOffer = strings.TrimSpace(e.sentencef("once that has changed, %s%s", condition, offer) + " " + describeGain(to))
		return
	}
	item.respond(e.sentence(condition+offer), describeGain(to))
	for _, x := range to.Swaps {
		e.tellReversal(item, x.Out, x.In)
	}
}

// isRefused reports whether a refusal or a warning that is still to be told keeps a vote from one of these standbys.
func (e *explainer) isRefused(standbys []string) bool {
	isBlocked := func(c membership.Caution) bool {
		return (c.Code == membership.GainBlocked || c.Code == membership.BestBlocked) && namesAny(c.Subject, standbys)
	}
	return slices.ContainsFunc(e.cautions, isBlocked) ||
		slices.ContainsFunc(WithoutConsequences(e.Decision.Refusals), func(r membership.Refusal) bool { return namesAny(r.Subject, standbys) })
}

// tellGainIfNoTrouble gives a reason to an item that has no trouble to tell.
func (e *explainer) tellGainIfNoTrouble(item *Item, to *membership.Destination) {
	if len(item.Problem) == 0 && to.IsFaster() {
		item.tell("Other voters would make writes faster.")
	}
	if to.IsFaster() {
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
		isAboutLink := slices.ContainsFunc(r.Figures, func(f membership.Datum) bool { return f.Peer != "" })
		if isAboutLink && r.Code == membership.NoCandidate {
			item.respond(e.describeRelay([]string{r.Subject}))
		}

		// The summary of these says all that there is to wait for.
		onlyWaits := !r.NextStep().Has() && (r.Code == membership.CooldownRunning || r.Code == membership.SamplesMissing)
		if hasRemedy := isNewTrouble && len(item.Steps) > 0; !onlyWaits && !hasRemedy {
			item.addStepsOf(r)
		}
		if isNewTrouble {
			item.afterWait = e.describeLastingTrouble()
		}
	}
}

// describeLastingTrouble says what Suffrage does once a voter has been unfit for long enough.
func (e *explainer) describeLastingTrouble() string {
	isCandidate := func(h membership.Host) bool { return h.Mark.IsEligible() && e.Inputs.View.Role(h.Name) == "standby" }
	switch {
	case !slices.ContainsFunc(e.Inputs.View.Hosts, isCandidate):
		return "If the trouble lasts, the vote still stays, because no standby is eligible."
	case e.Decision.MayAct():
		return "If the trouble lasts, Suffrage moves the vote to a standby that is better."
	}
	return "If the trouble lasts, Suffrage says which standby would be better."
}

// takeWaitsForSamples takes the refusals about the missing samples of voters that are unfit anyway. A crash empties some of a
// voter's windows, but its swap waits only until the trouble has lasted. The result says that instead.
func (e *explainer) takeWaitsForSamples(item *Item) (waits []membership.Refusal) {
	missing := e.takeRefusals(item.Hosts, membership.SamplesMissing)
	item.addCodes(missing)
	for _, r := range missing {
		if v := e.verdictOf(r.Subject); !v.Whole {
			waits = append(waits, e.Inputs.Policy.NewTroubleRefusal(v))
		}
	}
	return waits
}

// tellWhyVotesStay adds to the item of some voters what keeps their votes there.
func (e *explainer) tellWhyVotesStay(item *Item, t trouble) {
	if t.isUnfit {
		waits := e.takeWaitsForSamples(item)
		e.refusals = append(e.refusals, waits...)
	} else if t.earlierDisk != nil && item.Response == "" {
		item.respond("Suffrage measures that again.", e.describeLastingTrouble())
	}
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

	needsOthers := slices.ContainsFunc(WaitingVoters(e.Decision.Refusals), func(h string) bool { return slices.Contains(item.Hosts, h) })
	if off := subject(OffVoters(e.Decision.Refusals)); needsOthers {
		item.respond(e.sentencef("%s can move only when %s %s back", subject(item.Hosts).possessive("vote"), off, off.choose("is", "are")))
	}
}
