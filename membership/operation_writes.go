package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// WriteTimes say whether an operation was worth it. Each is the mean time of a write over the clients of all voters, in
// seconds. It is computed from measured round trips and fsyncs, and is absent if it was not recorded.
type WriteTimes struct {
	// Before is the time with the earlier voters and their leader, by the hosts' records.
	Before fitness.Figure `json:"before,omitempty"`
	// Promised is the time that the same records predicted for the new voters and their best leader.
	Promised fitness.Figure `json:"promised,omitempty"`
	// AtDestination is the time that they predicted for the destination; absent unless that needs more swaps.
	AtDestination fitness.Figure `json:"at_destination,omitempty"`
	// Since is the time with the new voters and their leader, by the medians of a window after the change.
	Since fitness.Figure `json:"since,omitempty"`
}

// WriteTimes returns the write times that the operation has recorded.
func (o Operation) WriteTimes() WriteTimes { return o.facts().writes }

// promisedWrites returns the write times before and after a plan, as the decision shows them.
func (a *assessment) promisedWrites(p Plan) WriteTimes {
	after := lists.Without(a.voters, []string{p.Out})
	if p.In != "" {
		after = append(slices.Clone(after), p.In)
	}
	if p.Dead || !a.knowsHosts(slices.Concat(a.voters, after)) {
		return WriteTimes{}
	}

	writes := a.compareWrites(a.voters, after)
	times := WriteTimes{Before: writes.Before.Write, Promised: writes.After.Write}

	needsMoreSwaps := p.Goal != nil && len(lists.Without(p.Goal.Voters, after)) > 0
	if needsMoreSwaps && a.knowsHosts(p.Goal.Voters) {
		times.AtDestination = a.compareWrites(a.voters, p.Goal.Voters).After.Write
	}
	return times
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
	return fitness.MeanWrite(a.voters, a.leader, 0, fsync, trip)
}

// knowsHosts reports whether there are names, and all are in the host list.
func (a *assessment) knowsHosts(names []string) bool {
	return len(names) > 0 && every(names, func(name string) bool { return a.hosts[name] != nil })
}
