package membership

import "slices"

// permittedFigure marks an operation that a permitted request began, or that the owner wants undone. It is stored
// like a goal, because older controllers reject an operation with a new field.
const permittedFigure = goalPrefix + "permitted"

// Permitted reports whether the operation continues in every mode. Its request was permitted, or the owner has
// asked to undo it.
func (o Operation) Permitted() bool {
	return slices.ContainsFunc(o.Figures, func(d Datum) bool { return d.Name == permittedFigure })
}

// permit lets the operation continue in every mode.
func (o *Operation) permit() {
	if !o.Permitted() {
		o.Figures = append(slices.Clone(o.Figures), Datum{Name: permittedFigure, Value: 1, Unit: "1"})
	}
}

// isPermitted reports whether the open operation, or else the request, carries its own permission. While
// there is a request nothing else is planned, so the permission covers nothing else.
func (in Inputs) isPermitted() bool {
	if in.Open != nil {
		return in.Open.Permitted() || in.isUndoRequested()
	}
	return in.Request != nil && in.Request.Permitted
}

// MayAct reports whether the controller may carry out a plan or a step now.
func (in Inputs) MayAct() bool { return in.Policy.Mode == Active || in.isPermitted() }

// MayAct reports whether the controller may carry out the decision's plan or step.
func (d Decision) MayAct() bool { return d.Mode == Active || d.Permitted }
