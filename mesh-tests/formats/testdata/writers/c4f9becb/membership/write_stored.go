package membership

import "suffrage/fitness"

// FenceAndUndo records that a swap has fenced a failed voter, and that its undo has begun to lift the fence.
func FenceAndUndo(in Inputs, op Operation) Operation {
	m := &stateMachine{inputs: &in, op: op.clone(), outgoing: &Member{}}
	m.recordStateBeforeFence(&fitness.ServerFacts{})
	m.op.TurnedBack = "anna asked to undo it"
	m.noteUndoStage(string(Unfence), op.Out)
	return *m.op
}
