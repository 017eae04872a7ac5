package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// An operation stores levels among its figures, because a record forgets them after two days. A figure's name has one of
// these beginnings, then the signal, then "_usual" or "_tail".
const (
	incomingLevel = goalPrefix + "incoming_"
	outgoingLevel = goalPrefix + "outgoing_"
	// setbackLevel is that of an outgoing voter whose own swap was a setback.
	setbackLevel = goalPrefix + "setback_"
	// undoneLevel is that of a new voter whose swap was undone while it had the trouble of the old one.
	undoneLevel = goalPrefix + "undone_"
)

// expectedCostFigure is the reason of a swap for a gain.
const expectedCostFigure = "expected_cost"

// wasFor reports whether an operation may have been meant to improve one of the loadSignals.
func (o Operation) wasFor(s fitness.Signal) bool {
	reasons := o.Reasons()
	return len(reasons) == 0 || slices.ContainsFunc(reasons, func(d Datum) bool {
		return loadSignalOf(fitness.Signal(d.Name)) == s || d.Name == expectedCostFigure && s == fitness.WALFsync
	})
}

// figures returns a level as an operation stores it.
func (l level) figures(prefix string, s fitness.Signal) []Datum {
	return []Datum{
		{Name: prefix + string(s) + "_usual", Value: badness(s, l.usual), Unit: s.Unit()},
		{Name: prefix + string(s) + "_tail", Value: badness(s, l.tail), Unit: s.Unit()},
	}
}

// levelFigures returns the levels that findSetbacks needs of an operation that begins.
func (a *assessment) levelFigures(op Operation) (out []Datum) {
	for _, s := range loadSignals {
		in, old := a.reading(op.In, s), a.reading(op.Out, s)
		if op.By == ByController && op.wasFor(s) && isMeasured(in) && isMeasured(old) {
			out = slices.Concat(out, lowestLevel(in).figures(incomingLevel, s), highestLevel(old).figures(outgoingLevel, s))
		}
		gaveItsVote := func(b setback) bool { return b.op.In == op.Out && b.op.Outcome == Completed && b.signal == s }
		if b := lists.Find(a.setbacks, gaveItsVote); b != nil {
			out = append(out, b.loaded.figures(setbackLevel, s)...)
		}
	}
	return out
}

// undoneLevelFigures returns the levels of a swap that is undone, if its new voter is unfit like the old one.
func (a *assessment) undoneLevelFigures(op Operation) (out []Datum) {
	for _, s := range loadSignals {
		idle, isStored := op.storedLevel(incomingLevel, s)
		r := a.reading(op.In, s)
		isUnfit := isOverFor(r, 0) || s == fitness.WALFsync && isOverFor(a.reading(op.In, fitness.BackendCommit), 0)
		if isStored && a.isVoter(op.In) && isUnfit && gotWorse(r, idle) && a.hasTroubleOfOldVoter(&op, r) {
			out = append(out, a.loadedLevel(r).figures(undoneLevel, s)...)
		}
	}
	return out
}

// expectedMissFigures lets a swap tolerate a slow disk, if a setback predicts that for its new voter. Such a swap has a
// better reason, such as a failing disk or the owner's request. Otherwise the soak would undo it.
func (a *assessment) expectedMissFigures(op Operation) []Datum {
	predictsMiss := func(b setback) bool {
		return b.signal == fitness.WALFsync && a.looksLike(op.In, b) && b.loaded.missesLimit(a.reading(op.In, b.signal))
	}
	if op.Change() != Swap || slices.Contains(op.goal().Tolerated, fitness.WALFsync) || !slices.ContainsFunc(a.setbacks, predictsMiss) {
		return nil
	}
	return Goal{Tolerated: []fitness.Signal{fitness.WALFsync, fitness.BackendCommit}}.figures()
}

// storedLevel returns a level that an operation has stored.
func (o Operation) storedLevel(prefix string, s fitness.Signal) (l level, isStored bool) {
	figure := func(suffix string) *Datum {
		name := prefix + string(s) + suffix
		return lists.Find(o.Figures, func(d Datum) bool { return d.Name == name })
	}
	usual, tail := figure("_usual"), figure("_tail")
	if usual == nil || tail == nil {
		return level{}, false
	}
	return level{badness(s, usual.Value), badness(s, tail.Value)}, true
}
