package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// keep returns a level as an operation keeps it.
func (l level) keep(role levelRole, s fitness.Signal) keptLevel {
	return keptLevel{role, s, badness(s, l.usual), badness(s, l.tail)}
}

// levelsToKeep returns the levels that findSetbacks needs of an operation that begins.
func (a *assessment) levelsToKeep(op Operation) (out []keptLevel) {
	for _, s := range loadSignals {
		in, old := a.reading(op.In, s), a.reading(op.Out, s)
		if op.By == ByController && op.wasFor(s) && isMeasured(in) && isMeasured(old) {
			out = append(out, lowestLevel(in).keep(incomingLevel, s), highestLevel(old).keep(outgoingLevel, s))
		}
		gaveItsVote := func(b setback) bool { return b.op.In == op.Out && b.op.Outcome == Completed && b.signal == s }
		if b := lists.Find(a.setbacks, gaveItsVote); b != nil {
			out = append(out, b.loaded.keep(setbackLevel, s))
		}
	}
	return out
}

// undoneLevels returns the levels of a swap that is undone, if its new voter is unfit like the old one.
func (a *assessment) undoneLevels(op Operation) (out []keptLevel) {
	for _, s := range loadSignals {
		idle, isStored := op.storedLevel(incomingLevel, s)
		r := a.reading(op.In, s)
		isUnfit := isOverFor(r, 0) || s == fitness.WALFsync && isOverFor(a.reading(op.In, fitness.BackendCommit), 0)
		if isStored && a.isVoter(op.In) && isUnfit && gotWorse(r, idle) && a.hasTroubleOfOldVoter(&op, r) {
			out = append(out, a.loadedLevel(r).keep(undoneLevel, s))
		}
	}
	return out
}

// expectsSlowDisk reports whether a setback predicts that a new voter's disk will miss its limit. A swap to such a host
// has a better reason, such as a failing disk or the owner's request. So its soak has to tolerate that disk.
func (a *assessment) expectsSlowDisk(host string) bool {
	return slices.ContainsFunc(a.setbacks, func(b setback) bool {
		return b.signal == fitness.WALFsync && a.looksLike(host, b) && b.loaded.missesLimit(a.reading(host, b.signal))
	})
}
