package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// DescribeProgress says in plain sentences how far a decision's open operation is: "Step 2 of 9: h1 saves a snapshot."
func DescribeProgress(in Inputs, d Decision) string {
	op := *d.Operation
	step := op.presentStep(d.Step)
	if op.TurnedBack != "" {
		step = undoStep
	}

	progress := "Now " + op.describeStep(step, d.Step) + "."
	if number, all := in.countSteps(op, step); number > 0 {
		progress = fmt.Sprintf("Step %d of %d: %s.", number, all, op.describeStep(step, d.Step))
	} else if step == undoStep {
		progress = "It undoes that now, because " + op.undoReason() + "."
	}

	// Only the controller sees an act fail. Others know that from the journal.
	if d.Step != nil && len(d.Refusals) == 0 {
		if why, failed := parseFailedAct(op.stepRecord(d.Step.Step).Note, d.Step.Verb, d.Step.Host); failed {
			progress += " The last attempt ended with: " + why + "."
		}
	}
	return progress
}

// presentStep returns the step of the next act. While refusals delay the operation, it is the step that has not ended.
func (o Operation) presentStep(next *Act) string {
	if next != nil {
		return next.Step
	}
	if open := lists.Find(o.Steps, func(s StepRecord) bool { return s.Ended.IsZero() }); open != nil {
		return open.Name
	}
	return leaseStep
}

// countSteps returns a step's number among those that the plan has listed. It is 0 for a step that no plan of a swap has, and
// for a regrade.
func (in Inputs) countSteps(op Operation, step string) (number, all int) {
	if op.Change().Regrades() {
		return 0, 0
	}

	names := each(planSteps(op.Change(), op.Out, op.In), func(s Step) string { return s.Name })
	insert := func(name, before string, isPlanned bool) {
		if i := slices.Index(names, before); i >= 0 && (isPlanned || !op.stepBegan(name).IsZero()) {
			names = slices.Insert(names, i, name)
		}
	}
	isBeforeRemoval := !op.Dead && op.stepBegan(removeStep).IsZero()
	insert(drainStep, HandOverStep, isBeforeRemoval && in.shouldDrain(op.Out))
	mayRestart := in.mayStepDown(op.Out, len(op.MembersBefore)) && assess(in).findQuorumThreats(op.Out) == nil
	insert(regradeStep, removeStep, isBeforeRemoval && mayRestart)

	if handsOverFirst := step == HandOverStep && op.In != "" && op.stepBegan(joinStep).IsZero(); handsOverFirst {
		step = joinStep
	}
	return slices.Index(names, step) + 1, len(names)
}

// describeStep says what happens in a step. The next act may be nil.
func (o Operation) describeStep(step string, next *Act) string {
	switch step {
	case leaseStep:
		return "Suffrage checks all conditions again"
	case snapshotStep:
		if next != nil && next.Verb == SaveSnapshot {
			return next.Host + " saves a snapshot"
		}
		return "Suffrage saves a snapshot, and checks that it is safe to go on"
	case joinStep:
		return o.In + " joins etcd, without a vote yet"
	case promoteStep:
		return o.In + " catches up, and then gets its vote"
	case soakStep:
		return "Suffrage checks that the voters stay healthy for a while"
	case drainStep:
		return "the pods of " + o.drainedHost() + " move to other hosts"
	case HandOverStep:
		return "another voter takes over from " + cmp.Or(o.Out, o.Regrade) + " as the leader"
	case regradeStep:
		if o.To == fitness.Full {
			return "K3s restarts on " + o.Regrade + " with its API server"
		}
		return "K3s restarts on " + cmp.Or(o.Regrade, o.Out) + " without its API server"
	case removeStep:
		return o.Out + " loses its vote"
	case cleanUpStep:
		return o.Out + " stops its etcd, and becomes a standby"
	case RecordStep:
		return "Suffrage checks the result, and records it"
	}
	return "a newer version of Suffrage takes a step that this one does not know"
}
