package view

import (
	"strings"

	"suffrage/fitness"
	"suffrage/membership"
)

// WriteTimesSource stands below the write times of operations.
const WriteTimesSource = "Write times are computed from measured round trips and fsyncs."

// HasWriteTimes reports whether an operation has recorded any write time. Older controllers record none.
func HasWriteTimes(op membership.Operation) bool { return op.WriteTimes() != membership.WriteTimes{} }

// WriteChange is "200 ms before, 1.77 ms promised, 1.90 ms just after". It is empty without write times.
func WriteChange(op membership.Operation) string {
	w := op.WriteTimes()
	var parts []string
	add := func(took fitness.Figure, when string) {
		if took > 0 {
			parts = append(parts, took.Text("s")+" "+when)
		}
	}
	add(w.Before, "before")
	add(w.Promised, "promised")
	add(w.Since, "just after") // it is recorded once, so status may have another time now

	if len(parts) > 0 && w.Since == 0 && op.Outcome == membership.Completed {
		parts = append(parts, "not measured since")
	}
	return strings.Join(parts, ", ")
}

// A write time has to change by both of these, or it counts as the same.
const (
	leastWriteFactor = 1.2
	leastWriteChange = 0.001 // seconds
)

// WriteTrend says without figures whether an operation made writes faster. It is empty if that is not known.
func WriteTrend(op membership.Operation) string {
	w := op.WriteTimes()
	isLonger := func(x, than fitness.Figure) bool { return x > leastWriteFactor*than && x > than+leastWriteChange }

	// The time since comes from medians, which can be half of the same hosts' means. Alone, it proves no gain.
	promisedNoGain := w.Promised > 0 && !isLonger(w.Before, w.Promised)

	switch {
	case w.Before == 0 || w.Since == 0:
		return ""
	case isLonger(w.Before, w.Since) && promisedNoGain:
		return "No gain was promised. The time just after may be shorter only because it comes from medians."
	case isLonger(w.Before, w.Since) && w.Promised > 0 && isLonger(w.Since, w.Promised):
		return "Writes became faster, but less so than promised."
	case isLonger(w.Before, w.Since):
		return "Writes became faster."
	case isLonger(w.Since, w.Before):
		return "Writes became slower."
	}
	return "Writes stayed about as fast."
}

// WriteVerdict says in sentences whether an operation was worth it. It is empty if that is not known.
func WriteVerdict(op membership.Operation) string {
	verdict := WriteTrend(op)
	if promised := op.WriteTimes().AtDestination; promised > 0 && !op.Failed() {
		verdict += " This swap was a step towards the voters " + strings.Join(op.Destination(), ", ") +
			", for which the plan promised " + promised.Text("s") + "."
	}
	return strings.TrimSpace(verdict)
}

// Gain says in one line what an operation has gained. Without write times it gives the worst p99, which older controllers
// record too. It is empty for an operation that failed, or has no figures.
func Gain(op membership.Operation) string {
	var parts []string
	if HasWriteTimes(op) {
		parts = append(parts, "write time: "+WriteChange(op))
	}

	worst := WorstChange(op)
	worstMatters := !HasWriteTimes(op) || explainNotLowered(op) != ""
	if worst != "-" && worstMatters {
		parts = append(parts, "worst p99: "+worst)
	}

	if op.Failed() {
		return ""
	}
	return strings.Join(parts, "; ")
}

// briefGain is Gain for a narrow column: "200 ms → 1.90 ms".
func briefGain(op membership.Operation) string {
	w := op.WriteTimes()
	if w.Before == 0 || w.Since == 0 {
		return "-"
	}
	return w.Before.Text("s") + " → " + w.Since.Text("s")
}
