package view

import (
	"slices"

	"suffrage/fitness"
	"suffrage/membership"
)

// isBecauseOf reports whether a signal is among an operation's reasons.
func isBecauseOf(op membership.Operation, s fitness.Signal) bool {
	return slices.ContainsFunc(op.Figures, func(d membership.Datum) bool { return d.Name == string(s) })
}

// worstFigures returns the signal that shows an operation's effect, and the voters' worst p99 of it before and after.
// The operation's reason chooses it. A swap for a gain or on request has no such reason, so there the disks count if
// they got clearly faster, and gained more than the round trips.
func worstFigures(op membership.Operation) (s fitness.Signal, before, after *fitness.Figure) {
	before, after = op.WorstFsync()
	switch {
	case isBecauseOf(op, fitness.RTT):
	case isBecauseOf(op, fitness.WALFsync), isBecauseOf(op, fitness.BackendCommit):
		return fitness.WALFsync, before, after
	case before == nil || after == nil || op.WorstBefore == nil || op.WorstAfter == nil:
	case membership.ClearlyFaster(*before, *after) && *before-*after > *op.WorstBefore-*op.WorstAfter:
		return fitness.WALFsync, before, after
	}
	return fitness.RTT, op.WorstBefore, op.WorstAfter
}

// WorstChange says how an operation changed the worst p99, and whether it missed its purpose.
func WorstChange(op membership.Operation) string {
	signal, before, after := worstFigures(op)
	var s string
	switch {
	case before == nil && after == nil:
		return "-"
	case after == nil:
		s = before.Text("s") + " before"
	case before == nil:
		s = after.Text("s") + " since"
	default:
		s = before.Text("s") + " → " + after.Text("s")
	}

	if signal == fitness.WALFsync {
		s = "fsync " + s
	}
	if explainNotLowered(op) != "" {
		s += ", NOT lowered"
	}
	return s
}

// explainNotLowered says that an operation did not lower the figure that was its reason, or returns "".
func explainNotLowered(op membership.Operation) string {
	switch signal, before, after := worstFigures(op); {
	case before == nil || after == nil || *after < *before || !isBecauseOf(op, signal):
		return ""
	case signal == fitness.WALFsync:
		return "The slowest fsync among the voters did not improve: one of them still has a slow disk."
	}
	return "The slowest round trip between voters did not improve: something else is slow. " +
		"After two such automatic swaps within a day, they stop (futile)."
}
