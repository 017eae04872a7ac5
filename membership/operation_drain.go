package membership

import (
	"cmp"
	"slices"
	"time"

	"suffrage/membership/reason"
)

// CordonEtcdOnly marks the Node of a host that stepped down for lack of memory. That cordon outlasts
// maintenance and undone swaps. It sorts after all other marks, so lifting it lifts them too.
const CordonEtcdOnly = "etcd-only"

// stepsDownForMemory reports whether the operation is an automatic step down. Lack of memory is the only reason
// for one.
func (o Operation) stepsDownForMemory() bool { return o.Change() == StepDown && o.By == ByController }

// Cordon returns the mark with which the operation cordons a Node.
func (o Operation) Cordon() string {
	if o.stepsDownForMemory() {
		return CordonEtcdOnly
	}
	return Downtime{Since: o.Begun}.ID()
}

// Uncordon returns the host whose cordon is lifted when the operation ends, and the mark to lift.
// The host is "" if there is none.
func (o Operation) Uncordon(outcome Outcome) (host, mark string) {
	switch k := o.Change(); {
	case outcome == Completed && o.stepsDownForMemory():
		return "", ""
	case outcome == Completed && (k == StepUp || k == Swap || k == Shrink):
		return cmp.Or(o.Out, o.Regrade), CordonEtcdOnly
	case !o.stepBegan(drainStep).IsZero():
		return o.drainedHost(), o.Cordon()
	}
	return "", ""
}

// CordonToLift is Operation.Uncordon, and also covers the removal of a dead voter. A dead etcd-only server never
// steps up, so its cordon ends with its vote. Exception: a host in maintenance stays cordoned.
func (in Inputs) CordonToLift(op Operation, outcome Outcome) (host, mark string) {
	if op.Change() == RemoveDead && outcome == Completed && in.DowntimeOf(op.Out) == nil {
		return op.Out, CordonEtcdOnly
	}
	return op.Uncordon(outcome)
}

// needsDrain reports whether the drain is wanted and not done. Only a controller's memory says that it is
// done, so the next one drains again. That is quick, because the pods have left.
//
// A step down does not come back to its drain once it has begun another step. A voter that loses its vote is
// drained until it is restarted or fenced. Exception: its K3s has been down for a while, so no kubelet would
// end the pods. Or it is unhealthy when the time is over: an undo needs its vote, so the swap goes on.
func (m *stateMachine) needsDrain() bool {
	passed := slices.ContainsFunc(m.op.Steps, func(s StepRecord) bool { return s.Name != drainStep })
	if !m.op.Change().Regrades() {
		down := m.outgoing == nil || !m.outgoing.Responding && m.since(m.outgoing.Since) > startTime
		passed = m.op.wasStepDownOrdered() || !m.op.stepBegan(removeStep).IsZero() || down || m.isDrainOverdue() && m.outgoingLags()
	}
	return !passed && m.inputs.Drained != m.op.ID && m.inputs.shouldDrain(m.op.drainedHost())
}

// drainForStepDown drains a host before its step down. It evicts pods only while the guards allow the change.
// After a refusal the pods get their whole timeout again, unless the operation has already run for that long.
func (m *stateMachine) drainForStepDown() (*Act, []Refusal) {
	if refusals := m.checkStartGuards(drainStep); len(refusals) > 0 {
		return nil, refusals
	}
	s := m.op.enterStep(drainStep, m.inputs.Now)
	if _, byPods := m.op.drainDelay(); s.Note != "" && !byPods && m.since(m.op.Begun) <= m.inputs.Policy.DrainTimeout.Std() {
		s.Begun, s.Note = m.inputs.Now, ""
	}
	return m.evictPods(), nil
}

// drainOutgoing drains the voter that leaves, after the soak. If the operation comes back from another step, the
// pods get their whole timeout again. That includes an operation that an older controller began with the drain.
func (m *stateMachine) drainOutgoing() *Act {
	if !m.op.stepEnded(drainStep).IsZero() {
		s := m.op.enterStep(drainStep, m.inputs.Now)
		s.Begun, s.Note = m.inputs.Now, ""
	}
	return m.evictPods()
}

// evictPods returns the act that cordons the host's Node and evicts its pods.
func (m *stateMachine) evictPods() *Act {
	return m.beginAct(Drain, drainStep, m.op.drainedHost(), "", "its pods move to other hosts first")
}

// isDrainOverdue reports whether the drain is the present step, and its time is over.
func (m *stateMachine) isDrainOverdue() bool {
	s := m.op.stepRecord(drainStep)
	return s.Ended.IsZero() && m.since(s.Begun) > m.inputs.Policy.DrainTimeout.Std()
}

// drainGrace is how long a drain may take to report its end. Its own timeout begins after the cordon.
const drainGrace = time.Minute

// reasonToAbortDrain says why the drain has failed, or returns nil. The operation is undone then. A pod that does
// not leave is no reason, because the drain ends at its timeout and leaves that pod running. It fails if
// Kubernetes refuses it, or if a pod that the owner wants it to wait for does not finish.
func (m *stateMachine) reasonToAbortDrain() *reason.Undo {
	if !m.isDrainOverdue() || !m.needsDrain() {
		return nil
	}
	timeout := m.inputs.Policy.DrainTimeout.Std()
	why, byPods := m.op.drainDelay()
	if !byPods { // this must not count as a failed drain
		return &reason.Undo{Kind: reason.NothingChanged, After: timeout, Detail: why}
	}
	if m.since(m.op.stepBegan(drainStep)) < timeout+drainGrace {
		return nil
	}
	return &reason.Undo{Kind: reason.DrainTimedOut, After: timeout, Detail: why}
}

// sinceStart is how long the operation has run, without its drain. That has a timeout of its own.
func (m *stateMachine) sinceStart() time.Duration {
	if s := m.op.stepRecord(drainStep); !s.Begun.IsZero() {
		return m.since(s.Ended)
	}
	return m.since(m.op.Begun)
}
