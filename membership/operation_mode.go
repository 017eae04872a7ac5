package membership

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

// reasonNotToBegin says why the open operation must not make its first change, or returns "".
func (in Inputs) reasonNotToBegin() string {
	switch {
	case in.Policy.IsPaused():
		return "paused by " + in.Policy.Paused.By + " before anything was changed"
	case in.isWindingDown():
		return "the mode became " + in.Policy.Mode + " before anything was changed"
	}
	return ""
}
