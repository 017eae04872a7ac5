package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// level says how bad a signal of a host is: usually, and in its worst samples. Higher is worse. So the level of memory is
// the reciprocal of what is available.
//
// The p99 of one disk differs severalfold between windows. A comparison must not follow that noise, so it takes the lowest
// level that the window and the record show for one host, and the highest for the other.
type level struct{ usual, tail fitness.Figure }

// badness turns a figure into a part of a level, and back.
func badness(s fitness.Signal, f fitness.Figure) fitness.Figure {
	switch s {
	case fitness.Memory:
		return 1 / f
	case fitness.Stall: // a sound host has none, and nothing is several times worse than 0
		return max(f, noise)
	}
	return f
}

// windowLevel returns the level of a reading's window. While that fills, the record stands in for it.
func windowLevel(r *fitness.Reading) level {
	usual, tail := r.Usual(), r.Figure
	if r.Band == fitness.Unknown {
		usual, tail = recordOf(r).Typical, recordOf(r).Recent
	}
	if r.Signal == fitness.Memory { // only the lowest sample counts
		usual = tail
	}
	return level{badness(r.Signal, usual), badness(r.Signal, tail)}
}

// lowestLevel returns the level whose tail a reading has had for more than one window.
func lowestLevel(r *fitness.Reading) level {
	l := windowLevel(r)
	if r.Record != nil {
		l.tail = min(l.tail, badness(r.Signal, r.Record.Recent))
	}
	return l
}

// highestLevel returns the level whose tail a reading has now, or often reaches.
func highestLevel(r *fitness.Reading) level {
	l := windowLevel(r)
	if r.Record != nil {
		l.tail = max(l.tail, badness(r.Signal, r.Record.Recent), badness(r.Signal, r.Record.Tail))
	}
	return l
}

// recordedLevel returns the level of most of the last two days.
func recordedLevel(r *fitness.Reading) level {
	rec := recordOf(r)
	return level{badness(r.Signal, rec.Typical), badness(r.Signal, rec.Tail)}
}

// isMeasured reports whether a reading has a level.
func isMeasured(r *fitness.Reading) bool { return recordOf(r).Windows > 0 }

// The factors by which levels differ.
const (
	slightly     = 1.25 // more than the medians of one disk differ
	clearly      = 1.5
	severalTimes = 3
	manyTimes    = 8 // more than even the p99 of one disk differs for two windows in a row
)

// missesLimit reports whether a level is past the voters' limit of a reading.
func (l level) missesLimit(r *fitness.Reading) bool {
	return r.Signal.Spec().Past(badness(r.Signal, l.tail), r.Limit.Voter)
}

// isWorseThan reports whether a part of a level is worse than that of another by a factor.
func (l level) isWorseThan(other level, factor fitness.Figure) bool {
	isWorse := func(x, y fitness.Figure) bool { return x > y && y > 0 && x >= factor*y }
	return isWorse(l.usual, other.usual) || isWorse(l.tail, other.tail)
}

// isSeveralTimesWorse reports whether a trouble is of another class than a second one. Below manyTimes, one part alone may
// be noise, so the other must be worse too.
func (l level) isSeveralTimesWorse(than level) bool {
	isWorseInBoth := l.usual >= slightly*than.usual && l.tail >= slightly*than.tail
	return l.isWorseThan(than, manyTimes) || isWorseInBoth && l.isWorseThan(than, severalTimes)
}

// isSeveralTimesWorse reports whether one reading is certainly several times worse than another.
func isSeveralTimesWorse(r, than *fitness.Reading) bool {
	return isMeasured(r) && isMeasured(than) && lowestLevel(r).isSeveralTimesWorse(highestLevel(than))
}

// expectedCostFigure is the reason of a swap for a gain.
const expectedCostFigure = "expected_cost"

// wasFor reports whether an operation may have been meant to improve one of the loadSignals.
func (o Operation) wasFor(s fitness.Signal) bool {
	reasons := o.Reasons()
	return len(reasons) == 0 && s != fitness.Stall || slices.ContainsFunc(reasons, func(d Datum) bool {
		return loadSignalOf(fitness.Signal(d.Name)) == s || d.Name == expectedCostFigure && s == fitness.WALFsync
	})
}

// storedLevel returns a level that an operation has stored.
func (o Operation) storedLevel(role levelRole, s fitness.Signal) (l level, isStored bool) {
	kept := lists.Find(o.facts().levels, func(l keptLevel) bool { return l.role == role && l.signal == s })
	if kept == nil {
		return level{}, false
	}
	return level{badness(s, kept.usual), badness(s, kept.tail)}, true
}
