package membership

import (
	"slices"

	"suffrage/internal/base/advice"
)

// The owner may ask to undo the open operation, in every mode and during a pause. That is one more reason for the
// usual undo, with all its guards. The request names the operation, so it never affects a later one.

// undoCommand makes that request.
var undoCommand = advice.Run("suffrage operations undo")

// isUndoRequested reports whether the owner has asked to undo the open operation.
func (in Inputs) isUndoRequested() bool {
	return in.Open != nil && in.Policy.Undo != nil && in.Policy.Undo.Operation == in.Open.ID
}

// acceptUndoRequest copies the owner's request into the journal. So an older controller, which cannot read the
// request, goes on with the undo. If the removal happens first, the permission covers the clean-up.
func (m *stateMachine) acceptUndoRequest() {
	if !m.inputs.isUndoRequested() {
		return
	}
	m.op.permit()
	if q := m.inputs.Policy.Undo; m.op.TurnedBack == "" {
		m.op.TurnedBack = q.By + " asked to undo it"
		if q.Reason != "" {
			m.op.TurnedBack += ": " + q.Reason
		}
	}
}

// WhyNotUndo says why the owner cannot have the open operation undone now, and what to do instead. It returns nil
// if that is possible. in.Open must not be nil.
func WhyNotUndo(in Inputs) advice.Text {
	if why := in.View.whyUnusable(); why != "" {
		return advice.Textf("%s: %s", why, advice.Run("suffrage status"))
	}
	m := &stateMachine{inputs: &in, op: in.Open.clone()}
	m.findMembers()
	op, foreign := m.op, m.checkForeignChanges()
	newcomerVotes := m.incoming != nil && !m.incoming.Learner
	var why advice.Text
	switch {
	case slices.ContainsFunc(in.Operations, func(o Operation) bool { return o.ID == op.ID }):
		return advice.Textf("it has just ended: %s", advice.Run("suffrage operations show %s", op.ID))
	case len(foreign) > 0:
		return advice.Textf("%s; %s", foreign[0].Detail, foreign[0].NextStep())
	case m.isOutgoingRemoved() && op.Change() == Swap:
		why = advice.Textf("the member of %s is removed, and only the clean-up is left; to move the vote back afterwards: %s",
			op.Out, advice.Run("suffrage swap %s %s", op.In, op.Out))
	case m.isOutgoingRemoved():
		why = advice.Textf("the member of %s is removed, and only the clean-up is left", op.Out)
	case op.TurnedBack == "" && newcomerVotes && m.outgoing != nil && !m.outgoing.Responding && m.serverOf(op.Out) == nil:
		// An undo cannot be taken back. It would keep the extra voter for as long as a laptop sleeps.
		why = advice.Textf("%s does not answer, so the quorum may need the vote of %s; if %s comes back first, run again: %s",
			op.Out, op.In, op.Out, undoCommand)
	default:
		return nil
	}
	if !in.MayAct() {
		why = advice.Textf("%s; mode %s holds the operation; to let it finish: %s", why, in.Policy.Mode, advice.Run("suffrage mode %s", Active))
	}
	return advice.Textf("it has to finish, because %s", why)
}
