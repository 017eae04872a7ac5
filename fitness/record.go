package fitness

import (
	"cmp"
	"slices"
	"time"
)

// A record counts time in windows, so that it shrinks with the period as everything else does.
// The names hold for the default period of 3 s.
const (
	HourWindows = 12
	DayWindows  = 24 * HourWindows
	// RecordSize is the number of summaries that a series keeps. Two days show a daily habit twice.
	RecordSize = 2 * DayWindows
	// FewWindows is the fewest windows that prove something. One burst can touch two.
	FewWindows = 3
)

// Record is what the last two days say about one signal.
type Record struct {
	// Windows is the number of recorded windows. Over is how many of them were over the voters'
	// limit.
	Windows int `json:"windows"`
	Over    int `json:"over,omitempty"`
	// Spells is how often the signal went over the limit. Longest is the longest spell, in windows.
	Spells  int `json:"spells,omitempty"`
	Longest int `json:"longest,omitempty"`
	// Streak is the number of newest windows in a row that were over the limit. Calm is the number
	// that were not. One of the two is 0.
	Streak int `json:"streak,omitempty"`
	Calm   int `json:"calm,omitempty"`
	// Lasting is the number of samples from the first stall of that streak to the newest one. Only stalls have it.
	Lasting int `json:"lasting,omitempty"`
	// Sustained is the mean stall that each of the newest windows has reached, for longer than a job of half an hour.
	// MostSustained is the highest one that the record shows at any time. Only stalls have them.
	Sustained     Figure `json:"sustained,omitempty"`
	MostSustained Figure `json:"most_sustained,omitempty"`
	// Typical is the mean of the samples, without the few worst windows.
	Typical Figure `json:"typical"`
	// Tail is the p99, or the lowest memory, that a quarter of the windows reach, and at least three.
	Tail Figure `json:"tail"`
	// Recent is the better p99, or lowest memory, of the newest two windows.
	Recent Figure `json:"recent"`
}

// Often reports whether the signal was over its limit in a quarter of the windows, and in at least
// three. Measured Wi-Fi is over 100 ms in a third to a half of its windows, a sound cable in 1 %.
func (r Record) Often() bool { return r.Over >= FewWindows && 4*r.Over >= r.Windows }

// Repeated reports whether the signal is often over its limit, in at least three separate spells. One long
// spell that has ended was a fault that somebody repaired.
func (r Record) Repeated() bool { return r.Often() && r.Spells >= FewWindows }

// Span is a stretch of time.
type Span struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Overlaps reports whether two spans share a moment.
func (s Span) Overlaps(o Span) bool { return !s.From.After(o.To) && !o.From.After(s.To) }

// ReadRecord judges the summaries of a series, and returns nil if none counts. Summaries do not
// count if they are too old, or overlap an excused span such as maintenance, or if a standstill explains them. Context.NotBefore
// does not apply: the record outlasts swaps and restarts.
func ReadRecord(s Series, c Context, excused []Span) *Record {
	spec, window := s.Signal.Spec(), WindowSize*c.Period
	oldest := c.Now.Add(-RecordSize * window).UnixMicro()
	sign := Figure(1) // after a multiplication by sign, more is always worse
	if spec.Judged == Lowest {
		sign = -1
	}
	var r Record
	var streakBegins Summary
	means, figures := make([]Figure, 0, RecordSize), make([]Figure, 0, RecordSize)
	for _, w := range s.Summaries[max(0, len(s.Summaries)-RecordSize):] {
		end := time.UnixMicro(w.At)
		if w.At < oldest || c.explainsSummary(spec, w) {
			continue
		}
		if len(excused) > 0 && slices.ContainsFunc(excused, Span{end.Add(-window), end}.Overlaps) {
			continue
		}
		r.addWindow(missedLimits(spec, w.Figure, end.Add(-window), c))
		if r.Streak == 1 {
			streakBegins = w
		}
		means = append(means, sign*w.Mean)
		figures = append(figures, sign*w.Figure)
	}
	n := r.Windows
	if n == 0 {
		return nil
	}
	if s.Signal == Stall {
		r.Lasting = countLastingStalls(s, c, streakBegins, r.Streak)
		r.Sustained, r.MostSustained = findSustainedStalls(means)
	}
	r.Recent = sign * slices.Min(figures[max(0, n-2):])
	worstQuarter := max(FewWindows, (n+3)/4)
	r.Tail = sign * selectNth(figures, max(0, n-worstQuarter))
	// One outage would outweigh hours of good windows. So the worst two are left out, and one more
	// for every four hours.
	kept := max(1, n-2-n/(4*HourWindows))
	selectNth(means, kept-1)
	for _, m := range means[:kept] {
		r.Typical += m
	}
	r.Typical = roundToMillionths(float64(sign*r.Typical) / float64(kept))
	return &r
}

// addWindow counts the next window, and updates the spells and the streaks. over tells whether that window
// was over the voters' limit.
func (r *Record) addWindow(over bool) {
	r.Windows++
	if !over {
		r.Streak = 0
		r.Calm++
		return
	}
	if r.Streak == 0 {
		r.Spells++
	}
	r.Over++
	r.Streak++
	r.Calm = 0
	r.Longest = max(r.Longest, r.Streak)
}

// selectNth returns the figure that sorting would put at index k, and moves the smaller ones before it
// (Hoare's quickselect). A controller reads every record in every round, and sorting would cost more than
// all the rest of a reading.
func selectNth(f []Figure, k int) Figure {
	for lo, hi := 0, len(f)-1; lo < hi; {
		pivot, i, j := f[k], lo, hi
		for i <= j {
			for f[i] < pivot {
				i++
			}
			for f[j] > pivot {
				j--
			}
			if i <= j {
				f[i], f[j] = f[j], f[i]
				i, j = i+1, j-1
			}
		}
		if j < k {
			lo = i
		}
		if k < i {
			hi = j
		}
	}
	return f[k]
}

// Cause is why a host was absent.
type Cause string

const (
	// Stalled: the agent did not run, because the host slept or hung.
	Stalled Cause = "stall"
	// Restarted: the host or its etcd restarted.
	Restarted Cause = "restart"
	// NotReady: the host's Node was not Ready.
	NotReady Cause = "not-ready"
)

// Absence is a time in which a host could not serve.
type Absence struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Cause is "stall" (the host slept or hung), "restart" or "not-ready".
	Cause Cause `json:"cause"`
}

// MaxAbsences is the number of absences that a host's record keeps.
const MaxAbsences = 100

// MaxCrashes is the number of crashes that a report has at most.
const MaxCrashes = 32

// ShortestStall returns how long an agent must pause before its host counts as absent. After 5 s even K3s's
// etcd gives up on a leader.
func ShortestStall(period time.Duration) time.Duration { return max(3*period, 5*time.Second) }

// ReadAbsences returns the absences that count, oldest first. It leaves out those that are too old,
// and those that overlap an excused span. Absences within a window of each other become one, because
// one reboot is also a restart of etcd and a Node that is not Ready. It has the cause of the first one, unless
// it is mostly a stall: etcd often restarts after a sleep, and was last seen before it.
func ReadAbsences(all []Absence, c Context, excused []Span) []Absence {
	window := WindowSize * c.Period
	oldest := c.Now.Add(-RecordSize * window)
	oldestFirst := slices.SortedFunc(slices.Values(all), func(x, y Absence) int {
		return cmp.Or(x.From.Compare(y.From), cmp.Compare(x.Cause, y.Cause))
	})
	var out []Absence
	for _, a := range oldestFirst {
		last := len(out) - 1
		switch {
		case a.To.Before(oldest) || slices.ContainsFunc(excused, Span{a.From, a.To}.Overlaps):
		case last < 0 || a.From.After(out[last].To) && a.From.Sub(out[last].From) > window:
			out = append(out, a)
		default:
			out[last] = out[last].joinedWith(a)
		}
	}
	return out[max(0, len(out)-MaxAbsences):]
}

// joinedWith returns the absence that covers this one and one that begins later.
func (a Absence) joinedWith(later Absence) Absence {
	if later.To.After(a.To) {
		a.To = later.To
	}
	if later.Cause == Stalled && later.To.Sub(later.From) > a.To.Sub(a.From)/2 {
		a.Cause = Stalled
	}
	return a
}
