package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
)

// withRecord returns the reading as it counts. Repeated trouble counts as over the limit for a whole
// window, until the signal has been calm for an hour. An unknown reading stays unknown.
func withRecord(r *fitness.Reading) *fitness.Reading {
	rec := r.Record
	if rec == nil || !rec.Often() || r.Band == fitness.Unknown || over(r, fitness.Whole) {
		return r
	}
	lasts := r.Band == fitness.Over && rec.Streak >= fitness.FewWindows
	recurs := rec.Repeated() && rec.Calm < fitness.HourWindows
	if !lasts && !recurs {
		return r
	}
	counted := *r
	counted.Band, counted.Held, counted.Figure, counted.DecidedBy = fitness.Over, fitness.Whole, rec.Tail, fitness.ByRecord
	counted.Note = fmt.Sprintf("in %d of the last %d windows", rec.Over, rec.Windows)
	return &counted
}

// calmAgain reports whether a reading had repeated trouble, but has been fine for an hour.
func calmAgain(r *fitness.Reading) bool {
	return r.Band == fitness.Under && r.Record != nil && r.Record.Repeated()
}

// manyAbsences within a day make a host unfit. An update with a reboot and a restart causes two.
const manyAbsences = 3

// overlaps reports whether one of the absences shares a moment with x.
func overlaps(absences []fitness.Absence, x fitness.Absence) bool {
	return slices.ContainsFunc(absences, func(y fitness.Absence) bool { return !x.From.After(y.To) && !y.From.After(x.To) })
}

// findOutages returns the absences that all hosts share, such as power cuts. Silent hosts cannot tell.
func (a *assessment) findOutages() (outages []fitness.Absence) {
	seen := false
	for _, name := range a.names {
		switch h := a.hosts[name]; {
		case !h.Reachable:
		case !seen:
			outages, seen = slices.Clone(h.Absences), true
		case len(outages) == 0:
			return nil
		default:
			outages = only(outages, func(x fitness.Absence) bool { return overlaps(h.Absences, x) })
		}
	}
	return outages
}

// absences returns a host's own absences, without the outages of the whole fleet.
func (a *assessment) absences(host string) []fitness.Absence {
	return slices.DeleteFunc(slices.Clone(a.hosts[host].Absences), func(x fitness.Absence) bool { return overlaps(a.outages, x) })
}

// longAbsences counts a host's absences of an hour or more. Two are a habit, such as sleeping at night.
func (a *assessment) longAbsences(host string) int {
	return count(a.absences(host), func(x fitness.Absence) bool { return x.To.Sub(x.From) >= fitness.HourWindows*a.in.Policy.Window() })
}

// forgive is the next step for a host whose record speaks against it.
func forgive(host string) string {
	return "suffrage explain " + host + "; if it was repaired: suffrage clear-quarantine " + host
}

// instability returns the stability reading of a host that is absent again and again, or nil.
func (a *assessment) instability(h *Host) *fitness.Reading {
	if len(h.Absences) == 0 {
		return nil
	}
	own := a.absences(h.Name)
	today := count(own, func(x fitness.Absence) bool { return a.in.Now.Sub(x.To) < fitness.DayWindows*a.in.Policy.Window() })
	if today < manyAbsences && a.longAbsences(h.Name) < 2 {
		return nil
	}
	r := &fitness.Reading{Signal: fitness.Stability, Host: h.Name, Band: fitness.Over, Held: fitness.Whole, Count: fitness.WindowSize,
		Figure: fitness.Figure(len(own)), DecidedBy: fitness.ByRecord, Since: a.in.Now}
	var total time.Duration
	for _, x := range own {
		r.Since, total = earlier(r.Since, x.From), total+x.To.Sub(x.From)
	}
	r.Note = fmt.Sprintf("absent %d times since %s, for %s in all", len(own), stamp(r.Since), roughly(total))
	return r
}

// recordOf returns the record of a reading. The window stands in for it if the agent is older and has
// none, or if the record has missed the present trouble. It leaves out outages on purpose.
func recordOf(r *fitness.Reading) fitness.Record {
	if rec := r.Record; rec != nil && (!over(r, fitness.Whole) || rec.Streak > 0 || rec.Often() || r.Lost > 0) {
		return *rec
	}
	if r.Band == fitness.Unknown {
		return fitness.Record{}
	}
	rec := fitness.Record{Windows: 1 + r.Held/fitness.WindowSize, Typical: r.P50, Tail: r.Figure, Recent: r.Figure}
	if r.Band == fitness.Over {
		rec.Over, rec.Streak = rec.Windows, rec.Windows-1
	}
	return rec
}

// typical is how long a measurement takes by the record, or Inf if that is unknown. Exception: a link
// or disk was repaired, so that even its p99 stays far below the recorded mean.
func typical(r *fitness.Reading) fitness.Figure {
	switch rec := recordOf(r); {
	case rec.Windows == 0:
		return fitness.Inf
	case r.Band == fitness.Under && r.Whole() && 4*r.Figure < rec.Typical:
		return r.P50
	default:
		return rec.Typical
	}
}

// expected is how long a measurement will take: the typical time, or that of new trouble that lasts.
// Trouble that comes and goes is part of the typical time.
func expected(r *fitness.Reading) fitness.Figure {
	if rec := recordOf(r); over(r, fitness.Whole) && 2*rec.Streak > rec.Over && r.P50 < fitness.Inf {
		return max(typical(r), r.P50)
	}
	return typical(r)
}

// shortfall is how many of its two limits a figure misses.
func shortfall(r *fitness.Reading, f fitness.Figure) int {
	return count([]fitness.Figure{r.Limit.Candidate, r.Limit.Voter}, func(limit fitness.Figure) bool { return r.Signal.Spec().Past(f, limit) })
}

// bothLimits is the shortfall of a figure that makes a voter unfit.
const bothLimits = 2

// likelyShortfall is how many limits a candidate misses now, or again and again. While its window
// fills, as after each swap, the record speaks for it.
func likelyShortfall(r *fitness.Reading) int {
	switch {
	case r.Band == fitness.Over || r.Record != nil && r.Record.Repeated():
		return bothLimits
	case r.Band == fitness.Between:
		return 1
	case r.Band == fitness.Unknown && r.Record != nil:
		return shortfall(r, r.Record.Recent)
	}
	return 0
}
