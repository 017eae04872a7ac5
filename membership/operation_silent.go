package membership

import "suffrage/membership/reason"

// The two operations that replace a silent voter differ from those that the owner requests. Nobody watches them. So the removal
// checks its conditions until the last moment, and the growth does not give up a voter, or wait for a host that is gone.

// reasonToKeepSilentVoter says why the removal of a silent voter has lost its ground, or returns nil.
func (m *stateMachine) reasonToKeepSilentVoter() *reason.Undo {
	switch in := m.inputs; {
	case !m.op.removesSilentVoter():
		return nil
	case !in.Policy.ReplacesSilent():
		return &reason.Undo{Kind: reason.OrderWithdrawn}
	case in.silentTimeOf(m.op.OutMember).For.Std() < in.Policy.silenceLimit():
		return &reason.Undo{Kind: reason.SilenceUnproven, Host: m.op.Out, After: in.Policy.silenceLimit(),
			Detail: in.findSignOfLife(*m.outgoing)}
	}
	return nil
}

// checkReplacement holds the removal of a silent voter while a condition for its replacement is not met. A request that
// somebody may be carrying out is not withdrawn for that.
func (m *stateMachine) checkReplacement() []Refusal {
	if r := m.requestedRemoval(m.op.Out); !m.op.removesSilentVoter() || r != nil && !r.Held {
		return nil
	}
	return m.fleet.checkSilentRemoval(*m.outgoing)
}

// finishRefill completes the second half of a replacement once its new member votes and answers. There is no soak, because
// even a slow voter is better than none. It returns nil while the operation has to go on.
//
// A K3s server that has gone off with its new vote cannot be fenced. It keeps that vote, and is a silent voter like any other.
func (m *stateMachine) finishRefill() *Act {
	if !m.op.refillsVote() || m.incoming == nil || m.incoming.Learner || m.inputs.isUndoRequested() || m.hasFence(m.op.In) {
		return nil
	}

	why := m.op.In + " votes and answers"
	switch {
	case m.incoming.Responding && m.op.TurnedBack == "":
	case m.incoming.Responding && m.serverOf(m.op.In) != nil && m.isUndoHarmless(): // K3s has promoted it during the undo
	case m.joinsItself() && m.silentFor(m.op.In) > m.inputs.Policy.StallTime.Std() && m.isUndoHarmless():
		why = m.op.In + " votes, but " + m.whyServerUnknown(m.op.In)
	default:
		return nil
	}
	m.op.unmarkUndone()
	act, _ := m.finish(Completed, why)
	return act
}

// isUndoHarmless reports whether an undo has done nothing yet to take the new member's vote.
func (m *stateMachine) isUndoHarmless() bool {
	return len(m.op.facts().undo) == 0 && m.requestedRemoval(m.op.In) == nil
}

// givesUpOnNewcomer reports whether the undo of a replacement's second half stops waiting for a K3s host that it cannot fence,
// because another host can take the vote. If that server comes back and joins, the fleet has one voter too many. That is
// safer than one too few.
func (m *stateMachine) givesUpOnNewcomer() bool {
	hasNoVote := m.incoming == nil || m.incoming.Learner && !m.incoming.Responding
	return m.op.refillsVote() && hasNoVote && m.silentFor(m.op.In) > m.inputs.Policy.StallTime.Std() && m.fleet.hasOtherCandidate(m.op.In)
}
