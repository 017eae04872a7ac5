package membership

import "suffrage/membership/reason"

// No mode leaves a change half done. Leaving mode active acts on the open operation as a pause does: it is undone if it
// has changed nothing, and otherwise it goes on to its end.
//
// Exception: 0.2.0 holds an operation outside mode active, perhaps for weeks. Such an operation lacks
// the fact ranActive, and keeps waiting for the owner.

// recordMode marks the operation if the mode is active.
func (o *Operation) recordMode(mode string) {
	if mode == Active {
		o.updateFacts(func(f *facts) { f.ranActive = true })
	}
}

// reasonNotToBegin says why the open operation must not make its first change, or returns nil.
func (in Inputs) reasonNotToBegin() *reason.Undo {
	switch {
	case in.Open != nil && in.Open.refillsVote(): // the removal was the first change
	case in.Policy.IsPaused():
		return &reason.Undo{Kind: reason.Paused, By: in.Policy.Paused.By}
	case in.isWindingDown():
		return &reason.Undo{Kind: reason.ModeChanged, Value: in.Policy.Mode}
	}
	return nil
}
