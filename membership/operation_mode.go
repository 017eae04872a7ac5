package membership

import "slices"

// No mode leaves a change half done. Leaving mode active acts on the open operation as a pause does: it is undone if it
// has changed nothing, and otherwise it goes on to its end.
//
// Exception: older versions hold an operation outside mode active, perhaps for weeks. Such an operation lacks
// ranActiveFigure, and keeps waiting for the owner.

// ranActiveFigure marks an operation that has run in mode active. It is stored like a goal, because older controllers
// reject an operation with a new field.
const ranActiveFigure = goalPrefix + "ran_active"

// hasRunActive reports whether the operation has that mark.
func (o Operation) hasRunActive() bool {
	return slices.ContainsFunc(o.Figures, func(d Datum) bool { return d.Name == ranActiveFigure })
}

// recordMode marks the operation if the mode is active.
func (o *Operation) recordMode(mode string) {
	if mode == Active && !o.hasRunActive() {
		o.Figures = append(slices.Clone(o.Figures), Datum{Name: ranActiveFigure, Value: 1, Unit: "1"})
	}
}

// isWindingDown reports whether the open operation only continues so that it is not left half done.
func (in Inputs) isWindingDown() bool {
	mode := in.knownMode()
	return (mode == DryRun || mode == LeadOnly) && in.Open != nil && in.Open.hasRunActive() && !in.Open.Permitted()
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
