package membership

import (
	"fmt"
	"math"

	"suffrage/fitness"
)

// applyRecord corrects a reading by its record. Repeated trouble counts as over the limit for a whole window,
// until the signal has been calm for an hour. A few slow samples of a sound disk do not count.
func applyRecord(r *fitness.Reading, p Policy) *fitness.Reading {
	rec := r.Record
	if r.Signal == fitness.Stall {
		return applyStallRecord(r, p)
	}
	if rec == nil || r.Band == fitness.Unknown {
		return r
	}
	lasts := r.Band == fitness.Over && rec.Streak >= fitness.FewWindows && rec.Often()
	recurs := missesRepeatedly(r) && rec.Calm < fitness.HourWindows
	fewSlowSamples := r.Probe == nil && r.P50 < r.Limit.Voter && r.Figure < heartbeatInterval && rec.Streak < fitness.FewWindows
	switch {
	case r.Band == fitness.Over && fewSlowSamples && isSoundDisk(r):
		r = new(*r)
		r.Band = fitness.Between
	case (lasts || recurs) && !isOverFor(r, fitness.Whole):
		r = overByRecord(r, p)
	}
	return r
}

// overByRecord returns a copy of a reading that is over the limit for a whole window, because of its record.
func overByRecord(r *fitness.Reading, p Policy) *fitness.Reading {
	r = new(*r)
	rec := r.Record
	r.Band, r.Held, r.Figure, r.DecidedBy = fitness.Over, fitness.Whole, rec.Tail, fitness.ByRecord
	r.Note = fmt.Sprintf("for %s of the last %s",
		p.formatSampleTime(rec.Over*fitness.WindowSize), p.formatSampleTime(rec.Windows*fitness.WindowSize))
	if rec.Over == rec.Windows {
		r.Note = "throughout the last " + p.formatSampleTime(rec.Windows*fitness.WindowSize)
	}
	return r
}

// isSoundDisk reports whether a disk's p99 over all recorded samples may be within the limit. Two samples
// decide a window, so a disk exactly at the limit misses it in 26 % of its windows. A slower disk shows
// by three standard deviations more than that, or by a quarter of its windows at twice the limit.
func isSoundDisk(r *fitness.Reading) bool {
	const byChance = 0.26
	rec := r.Record
	if r.Signal != fitness.WALFsync && r.Signal != fitness.BackendCommit || rec == nil || rec.Windows < fitness.FewWindows {
		return false
	}
	usual := byChance * float64(rec.Windows)
	return float64(rec.Over) <= usual+3*math.Sqrt(usual*(1-byChance)) && rec.Tail < clearFactor*r.Limit.Voter
}

// missesRepeatedly reports whether a signal misses its limit again and again.
func missesRepeatedly(r *fitness.Reading) bool {
	if r.Record != nil && r.Signal == fitness.Stall {
		return stallsRepeatedly(*r.Record)
	}
	return r.Record != nil && r.Record.Repeated() && !isSoundDisk(r)
}

// recordOf returns the record of a reading. It makes one from the window if recorded inputs have none, or if
// the record has missed the present trouble. A record leaves out outages on purpose.
func recordOf(r *fitness.Reading) fitness.Record {
	if rec := r.Record; rec != nil && (!isOverFor(r, fitness.Whole) || rec.Streak > 0 || rec.Often() || r.Lost > 0) {
		return *rec
	}
	if r.Band == fitness.Unknown {
		return fitness.Record{}
	}
	rec := fitness.Record{Windows: 1 + r.Held/fitness.WindowSize, Typical: r.Usual(), Tail: r.Figure, Recent: r.Figure}
	if r.Band == fitness.Over {
		rec.Over, rec.Streak = rec.Windows, rec.Windows-1
	}
	return rec
}

// expectedTime returns how long a measurement will take, or Inf if that is unknown. It is the recorded mean,
// unless new trouble lasts, or a repair has brought even the p99 far below that mean.
func expectedTime(r *fitness.Reading) fitness.Figure {
	switch rec := recordOf(r); {
	case rec.Windows == 0:
		return fitness.Inf
	case isOverFor(r, fitness.Whole) && 2*rec.Streak > rec.Over && r.P50 < fitness.Inf:
		return max(rec.Typical, r.Usual())
	case r.Band == fitness.Under && r.Whole() && 4*r.Figure < rec.Typical:
		return r.Usual()
	default:
		return rec.Typical
	}
}

// limitsMissed counts the limits that a figure misses: the one for candidates, and the one for voters.
func limitsMissed(r *fitness.Reading, f fitness.Figure) int {
	return count([]fitness.Figure{r.Limit.Candidate, r.Limit.Voter}, func(limit fitness.Figure) bool {
		return r.Signal.Spec().Past(f, limit)
	})
}

// bothLimits is the number of limits that the figure of an unfit voter misses.
const bothLimits = 2

// limitsLikelyMissed counts the limits that a candidate misses now, or again and again. It uses the record
// while the window fills, as after each swap.
func limitsLikelyMissed(r *fitness.Reading) int {
	switch {
	case r.Band == fitness.Over || missesRepeatedly(r):
		return bothLimits
	case r.Band == fitness.Between:
		return 1
	case r.Band == fitness.Unknown && r.Record != nil:
		return limitsMissed(r, r.Record.Recent)
	}
	return 0
}
