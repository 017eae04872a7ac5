package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// tellOperation says what the open operation does, and what it waits for.
func (e *explainer) tellOperation(item *Item) {
	d := e.Decision
	op := *d.Operation
	plan := membership.Plan{Out: op.Out, In: op.In, Dead: op.Dead, OutMember: op.OutMember, Regrade: op.Regrade, To: op.To}
	would, is := describeChange(plan)
	if IsOperationOver(e.Inputs) {
		e.tellEndedOperation(would)
		return
	}

	if len(item.Problem) == 0 {
		item.tell(e.describeReasonOf(op))
	}
	e.tellWrite(item)

	// Those that need the owner have items of their own.
	isStuck := d.Step == nil && slices.ContainsFunc(d.Refusals, func(r membership.Refusal) bool { return r.Kind != membership.Hold })
	progress := membership.DescribeProgress(e.Inputs, d)
	switch {
	case !d.MayAct() && d.Mode != membership.UnknownMode:
		item.Severity = max(item.Severity, Warning)
		item.respond(fmt.Sprintf("Suffrage has begun to %s, but mode %s holds that halfway.", would, d.Mode))
		item.addStep(adviseOnHeld(e.Inputs, op))
	case op.TurnedBack != "":
		item.Severity = max(item.Severity, Warning)
		item.respond("Suffrage has tried to "+would+".", progress)
		item.addStep(advice.Textf("to see why: %s", advice.Run("suffrage operations show %s", op.ID)))
	case isStuck:
		item.Severity = max(item.Severity, Warning)
		item.respond("Suffrage has begun to "+would+", but the other trouble holds that halfway.", progress)
	default:
		item.respond("Suffrage is "+is+".", progress, e.describeDuration(op))
		item.isBeingCured = true
		if !isByOwner(op) {
			e.tellReversal(item, op.Out, op.In)
		}
		if d.Destination != nil {
			item.respond(e.describeLaterSwaps(d.Destination, op.Out, op.In))
		}
	}

	// The operation has timeouts for its own hosts, so those need nothing from the owner.
	silent := e.listSilentAgents()
	if busy := subject(take(&silent, e.isBusyWithOperation)); len(busy) > 0 && !LacksQuorum(e.Quorum) {
		item.respond(e.sentencef("Suffrage's agent on %s did not answer this time, which does not end the change", busy))
	}
	waits := take(&e.refusals, func(r membership.Refusal) bool { return r.Kind == membership.Hold && severityOf(r) != Danger })
	item.addCodes(waits)
	for _, shared := range shareRefusals(waits) {
		r := shared.First
		item.respond(e.sentence("it waits, because "+summaryOf(r)), shared.Others)
		if r.Code == membership.OrderFailing || !slices.Contains(op.About(), r.Subject) && r.NextStep().Has() {
			item.Severity = max(item.Severity, severityOf(r))
			item.addStepsOf(r)
		}
	}
	needsOwner := func(r membership.Refusal) bool { return r.Kind != membership.Hold || severityOf(r) == Danger }
	item.isUnderWay = item.isBeingCured && !slices.ContainsFunc(d.Refusals, needsOwner)
}

// isBusyWithOperation reports whether a host is part of the open operation, and not known to have been silent for a window.
func (e *explainer) isBusyWithOperation(host string) bool {
	in := e.Inputs
	isUnderWay := in.Open != nil && e.Decision.MayAct() && !IsOperationOver(in)
	return isUnderWay && slices.Contains(in.Open.About(), host) && findSilenceTime(in, host) < in.Policy.Window()
}

// IsOperationOver reports whether the open operation is only a record that came with the data of another cluster.
func IsOperationOver(in membership.Inputs) bool {
	return in.Open != nil && in.View.Error == "" && in.Open.ClusterID != in.View.ClusterID
}

// tellEndedOperation tells of such a record. Nothing is at risk by it, so it comes after the steps that rebuild the cluster.
func (e *explainer) tellEndedOperation(change string) {
	item := Item{Severity: Warning}
	item.tell("Suffrage had begun to "+change+", but a restore or reset has ended that.", "No vote moves until you close its record.")
	item.addCodes(e.takeRefusals([]string{""}, membership.ClusterReplaced))
	item.addStep(Finish(e.Inputs, advice.From(advice.Run("suffrage operations stop %s", e.Inputs.Open.ID))))
	e.items = append(e.items, item)
}

// adviseOnHeld is the next step for an operation that the mode holds.
func adviseOnHeld(in membership.Inputs, op membership.Operation) advice.Text {
	in.Open = &op
	if why := membership.WhyNotUndo(in); why != nil {
		return Finish(in, why)
	}
	return advice.Textf("to undo it: %s; or to finish it: %s",
		advice.Run("suffrage operations undo"), advice.Run("suffrage mode %s", membership.Active))
}

// describeReasonOf says why an operation began. The windows begin anew when the members change, so no verdict shows that.
func (e *explainer) describeReasonOf(op membership.Operation) string {
	if isByOwner(op) {
		return op.By + " has asked for this change."
	}
	if op.ReplacedVoter() != "" {
		return "You have ordered that a silent voter is replaced, and " + op.ReplacedVoter() + " was silent for too long."
	}
	for _, figure := range op.Reasons() {
		if signal := fitness.Signal(figure.Name); signal.Gates() && op.Change() != membership.StepUp {
			why := aspectOf(fitness.Reason{Signal: signal, Figure: figure.Value})
			return fmt.Sprintf("%s was unfit (%s).", cmp.Or(op.Out, op.Regrade), why)
		}
	}
	return ""
}

func (e *explainer) describeDuration(op membership.Operation) string {
	began := "It began " + e.age(op.Begun) + " ago"
	switch predicted := op.PredictedTime(); {
	case predicted == 0:
		return began + "."
	case e.Inputs.Now.Sub(op.Begun) > predicted:
		return began + ", and was expected to take only " + text.EstimateInWords(predicted) + "."
	default:
		return began + ", and takes about " + text.EstimateInWords(predicted) + "."
	}
}
