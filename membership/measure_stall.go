package membership

import (
	"slices"

	"suffrage/fitness"
)

// This file judges hosts that stand still. Stalls differ from the other signals in three ways. A host may lack them. They come
// and go with the jobs, so they must last longer. And where all hosts have them, they speak against none.

// stallPatience is how many times as long as other trouble stalls must last.
const stallPatience = fitness.StallWindows * fitness.WindowSize / fitness.Whole

// applyStallRecord is applyRecord for stalls. It slows their Held down, so that it is whole after fitness.StallWindows.
func applyStallRecord(r *fitness.Reading, p Policy) *fitness.Reading {
	lasted := 0
	if r.Record != nil {
		lasted = r.Record.Lasting
	}
	if r.Band == fitness.Over {
		r = new(*r)
		r.Held = min(max(lasted, r.Held)/stallPatience, fitness.Whole)
	}
	if r.Band != fitness.Unknown && !isOverFor(r, fitness.Whole) && missesRepeatedly(r) && r.Record.Calm < fitness.HourWindows {
		return overByRecord(r, p)
	}
	return r
}

// stallsRepeatedly reports whether stalls come back so often that they count like lasting ones. A spell touches one window more than
// it lasts. Without that one, a build of ten minutes in each hour stays below a quarter of the time.
func stallsRepeatedly(rec fitness.Record) bool {
	rec.Over -= rec.Spells
	return rec.Repeated() && rec.Over >= fitness.StallWindows
}

// hasStallsToJudge reports whether a host's stalls are evidence against it. Those of a newcomer are not while most voters stall
// about as badly, or else a busy fleet could never replace a failing voter.
func (a *assessment) hasStallsToJudge(host string) bool {
	r := a.readingsOf(host).stalls()
	if r == nil || r.Band == fitness.Unknown || limitsLikelyMissed(r) == 0 {
		return false
	}
	if isNewcomer := !a.isVoter(host) || a.in.Open != nil && a.in.Open.In == host; !isNewcomer {
		return true
	}

	others := only(a.voters, func(v string) bool { return v != host })
	stallsAlike := func(v string) bool {
		theirs := a.reading(v, fitness.Stall)
		return isMeasured(theirs) && highestLevel(r).tail < clearFactor*highestLevel(theirs).tail
	}
	return 2*count(others, stallsAlike) <= len(others)
}

// presentStall returns how long a host keeps a request waiting by its window, on average.
func (a *assessment) presentStall(host string) fitness.Figure {
	return a.reading(host, fitness.Stall).Mean
}

// expectedStall returns how long a host will keep a request waiting, on average. Stalls count only once they have lasted.
func (a *assessment) expectedStall(host string) fitness.Figure {
	return a.readingsOf(host).expectedStall
}

// creditedStall is the stall by which voters are chosen. A standby's new trouble counts at once. Stalls vary a lot, so one that is
// not clearly different from that of the middle voter counts as equal to it.
func (a *assessment) creditedStall(host string) fitness.Figure {
	return a.readingsOf(host).creditedStall
}

// estimateStalls computes both for all hosts, because hundreds of routes ask for them.
func (a *assessment) estimateStalls() {
	for _, h := range a.hostReadings {
		switch r := h.stalls(); {
		case r == nil || r.Record == nil:
		case isOverFor(r, fitness.Whole) && r.DecidedBy != fitness.ByRecord:
			h.expectedStall = max(r.Record.Sustained, r.Mean)
		default:
			h.expectedStall = r.Record.Sustained
		}
	}

	var middle fitness.Figure
	if all := slices.Sorted(slices.Values(each(a.voters, a.expectedStall))); len(all) > 0 {
		middle = all[len(all)/2]
	}
	for host, h := range a.hostReadings {
		h.creditedStall = h.expectedStall
		if !a.isVoter(host) && a.hasStallsToJudge(host) {
			h.creditedStall = max(h.creditedStall, a.presentStall(host))
		}
		if !isMuchFaster(h.creditedStall, middle) && !isMuchFaster(middle, h.creditedStall) {
			h.creditedStall = middle
		}
	}
}

// pastStall returns the highest stall that a host's record shows for a long time. A job that was there may come back.
func (a *assessment) pastStall(host string) fitness.Figure {
	return recordOf(a.reading(host, fitness.Stall)).MostSustained
}

// stallsClearlyLess reports whether a host's record has much fewer or much shorter spells than a voter's trouble. So a vote does not
// follow a job that visits all hosts.
func stallsClearlyLess(host, trouble *fitness.Reading) bool {
	is, bad := recordOf(host), recordOf(trouble)
	return clearFactor*is.Over < bad.Over-bad.Longest || clearFactor*is.Longest <= bad.Streak
}

// stalls returns the host's reading of fitness.Stall, or nil.
func (h *readings) stalls() *fitness.Reading {
	return h.own[slices.Index(fitness.HostSignals[:], fitness.Stall)]
}
