package membership

import (
	"slices"

	"suffrage/fitness"
)

// Measured adds the worst round trip and fsync, and the write time, after an operation. Nobody knows them when the
// operation ends, since samples from before a change of members do not count. So the controller calls
// Measured again in later rounds. ok is true once, when every pair of the voters has a full
// window.
func Measured(in Inputs, op Operation) (measured Operation, ok bool) {
	waits := op.Outcome == Completed && !op.Change().Regrades() && op.WorstAfter == nil
	if !waits || !in.View.IsUsable() || in.View.ClusterID != op.ClusterID {
		return op, false
	}
	if !slices.Equal(in.View.memberIDs(), op.MembersAfter) {
		return op, false
	}
	a := assess(in)
	if op.WorstAfter = a.worstRoundTrip(); op.WorstAfter != nil {
		op.updateFacts(func(f *facts) { f.fsyncAfter, f.writes.Since = a.worstFsync(), a.measuredWrite() })
	}
	return op, op.WorstAfter != nil
}

// measuredWrite returns the write time by the present windows. It avoids the records: they are mostly older than the
// change, and would only repeat the promise.
func (a *assessment) measuredWrite() fitness.Figure {
	if !a.isVoter(a.leader) || !a.knowsHosts(a.voters) {
		return 0
	}

	fsync := func(host string) fitness.Figure {
		r := a.reading(host, fitness.WALFsync)
		if r.Band == fitness.Unknown { // its window may fill a little later than those of the round trips
			return expectedTime(r)
		}
		return r.P50
	}
	trip := func(x, y string) fitness.Figure {
		r := a.pairReading(x, y)
		if r.Band == fitness.Unknown {
			return fitness.Inf
		}
		return r.P50
	}
	return fitness.Delays{Fsync: fsync, Trip: trip, Stall: a.presentStall}.MeanWrite(a.voters, a.leader, 0)
}

// knowsHosts reports whether there are names, and all are in the host list.
func (a *assessment) knowsHosts(names []string) bool {
	return len(names) > 0 && every(names, func(name string) bool { return a.hosts[name] != nil })
}

// worstFsync returns the worst p99 of the voters' fsyncs, or nil if a disk was not measured.
func (a *assessment) worstFsync() *fitness.Figure {
	var worst fitness.Figure
	for _, v := range a.voters {
		switch r := a.reading(v, fitness.WALFsync); {
		case r.Band != fitness.Unknown:
			worst = max(worst, r.Figure)
		case r.Record != nil: // its window may fill a little later than those of the round trips
			worst = max(worst, r.Record.Recent)
		default:
			return nil
		}
	}
	return &worst
}
