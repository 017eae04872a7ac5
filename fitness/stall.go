package fitness

import (
	"math"
	"slices"
	"time"
)

// A host that stands still delays its fsyncs, and the pings to and from it. This file keeps
// those delays from counting against a disk or a link.

const (
	// StallWindows is for how many windows a host must miss the limit of Stall before that costs its vote: half an hour by
	// default. A build or a wandering job is over by then.
	StallWindows = HourWindows / 2
	// NotableStall is the shortest stall that can explain another delay, in seconds. A host that is only busy has shorter ones.
	NotableStall = 0.05
)

// Standstill is evidence that a host stood still at about some time.
type Standstill struct {
	from, to int64 // in microseconds since 1970
	// explains is the longest delay that it can have caused. A request meets a stall at any point, on average halfway.
	explains float64
	// isSample is false for a whole window of the record.
	isSample bool
}

// FindStandstills returns the evidence in a series of Stall. It returns nil for a host that keeps running.
func FindStandstills(s Series, period time.Duration) (found []Standstill) {
	// Each request tests only one moment, so it speaks for the two dozen periods before and after it.
	reach := 8 * Context{Period: period}.staleAfter().Microseconds()
	for _, m := range s.Samples {
		if m.State == Measured && m.Value >= NotableStall {
			found = append(found, Standstill{m.At - reach, m.At + reach, 2 * m.Value, true})
		}
	}
	for _, w := range s.Summaries {
		if w.Figure >= NotableStall {
			found = append(found, Standstill{w.At - WindowSize*period.Microseconds(), w.At, 2 * float64(w.Figure), false})
		}
	}
	return found
}

// isDistortedByStalls reports whether a stall makes the signal look worse than it is.
func (s *Spec) isDistortedByStalls() bool { return s.Disk || s.Signal == RTT }

// isSlow reports whether a time is long enough to need an explanation.
func (c Context) isSlow(took float64) bool {
	return took >= min(NotableStall, float64(c.Limit.Candidate))
}

// standstillExplains reports whether a standstill between two times explains a long delay. Windows of the record are coarse, so
// they speak only if useRecord is set.
func (c Context) standstillExplains(took float64, from, to int64, useRecord bool) bool {
	return c.isSlow(took) && slices.ContainsFunc(c.Standstills, func(s Standstill) bool {
		overlaps := from <= s.to && s.from <= to
		return overlaps && took <= s.explains && (s.isSample || useRecord)
	})
}

// withoutStandstills returns a series as it would be if no host had stood still. Its samples must be in order. A sample that a
// standstill explains gets the time of the series' quick ones, so a link or a disk that is always slow stays slow. Pings that are
// being lost right now stay lost.
func withoutStandstills(s Series, c Context) Series {
	if len(c.Standstills) == 0 || !s.Signal.Spec().isDistortedByStalls() {
		return s
	}

	window := WindowSize * c.Period.Microseconds()
	s.Bounds = slices.DeleteFunc(slices.Clone(s.Bounds), func(b Bound) bool {
		return c.standstillExplains(float64(b.Lo), b.At-window, b.At, false)
	})

	quick, isKnown := lowerDecile(s.Samples)
	if !isKnown || s.Signal.Spec().Disk && c.isSlowTooOften(s.Samples) {
		return s
	}
	s.Samples = slices.Clone(s.Samples)
	isAnswered := false
	for i, m := range slices.Backward(s.Samples) {
		isAnswered = isAnswered || m.State == Measured
		if isAnswered && m.State != Failed && c.standstillExplains(m.Value, m.At, m.At, false) {
			s.Samples[i].Value, s.Samples[i].State = min(m.Value, quick), Measured
		}
	}
	return s
}

// isSlowTooOften reports whether a disk is slow much more often than its host stands still. That does not hold for pings: they
// come at a fixed pace, so all of them can meet stalls that have one too.
func (c Context) isSlowTooOften(samples []Sample) bool {
	excess := 0
	for _, m := range samples {
		if m.State == Measured && c.isSlow(m.Value) {
			excess++
		}
	}
	for _, s := range c.Standstills {
		if s.isSample {
			excess -= 3
		}
	}
	return excess > 0
}

// lowerDecile returns the value that a tenth of the measured samples stay below.
func lowerDecile(samples []Sample) (value float64, isKnown bool) {
	values := make([]Figure, 0, len(samples))
	for _, m := range samples {
		if m.State == Measured && m.Value >= 0 {
			values = append(values, Figure(m.Value))
		}
	}
	if len(values) == 0 {
		return 0, false
	}
	return float64(selectNth(values, len(values)/10)), true
}

// explainsSummary reports whether a standstill explains a recorded window. Lost pings count as the shortest pause that loses them.
func (c Context) explainsSummary(spec *Spec, w Summary) bool {
	took := float64(w.Figure)
	if math.IsInf(took, 1) {
		took = 2 * longestSample
	}
	return len(c.Standstills) > 0 && spec.isDistortedByStalls() &&
		c.standstillExplains(took, w.At-WindowSize*c.Period.Microseconds(), w.At, true)
}

// countLastingStalls returns how many samples lie between the first stall of a streak of windows and the newest one over the limit.
// first is the oldest window of that streak.
func countLastingStalls(s Series, c Context, first Summary, streak int) int {
	if streak == 0 {
		return 0
	}
	recordedUntil := s.Summaries[len(s.Summaries)-1].At
	sinceRecorded := -WindowSize
	for _, m := range s.Samples {
		if m.State == Measured && Figure(m.Value) > c.Limit.Voter {
			sinceRecorded = max(sinceRecorded, int((m.At-recordedUntil)/max(1, c.Period.Microseconds())))
		}
	}
	return max(0, streak*WindowSize-min(first.Onset, WindowSize)+min(sinceRecorded, WindowSize))
}

// findSustainedStalls returns Record.Sustained and Record.MostSustained for the means of some windows, the oldest first.
func findSustainedStalls(means []Figure) (newest, most Figure) {
	const length = StallWindows + 2 // a job touches one window more than it lasts
	for end := length; end <= len(means); end++ {
		newest = slices.Min(means[end-length : end])
		most = max(most, newest)
	}
	return newest, most
}
