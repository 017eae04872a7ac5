package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/text"
)

// distanceClause warns if new voters are much farther than the old ones from at least half of the other hosts.
// Otherwise it returns "".
func (a *assessment) distanceClause(ins, outs []string) string {
	type distance struct{ before, after fitness.Figure }
	var farther []distance
	measured := 0
	for _, host := range a.names {
		if slices.Contains(ins, host) {
			continue
		}
		d := distance{after: a.meanTrip(host, ins)}
		if d.after == fitness.Inf {
			continue
		}
		d.before = a.meanTrip(host, outs)
		if d.before == fitness.Inf {
			continue
		}

		measured++
		if ClearlyFaster(d.after, d.before) {
			farther = append(farther, d)
		}
	}
	if len(farther) == 0 || 2*len(farther) < measured {
		return ""
	}

	slices.SortFunc(farther, func(x, y distance) int { return cmp.Or(cmp.Compare(x.after, y.after), cmp.Compare(x.before, y.before)) })
	median := farther[len(farther)/2]
	return fmt.Sprintf("; %d of %d other hosts are much farther from %s than from %s: a round trip takes %s instead of %s, "+
		"and the time of a write does not include that", len(farther), measured, text.JoinNames(ins), text.JoinNames(outs),
		median.after.Text("s"), median.before.Text("s"))
}

// meanTrip returns the mean of a host's measured round trips to some other hosts, or Inf if there are none.
func (a *assessment) meanTrip(host string, to []string) fitness.Figure {
	var total, measured fitness.Figure
	for _, peer := range to {
		b := a.roundTrips(host, peer)
		r := cmp.Or(b.out, b.back)
		if peer == host || r == nil || expectedTime(r) == fitness.Inf {
			continue
		}
		total += expectedTime(r)
		measured++
	}
	if measured == 0 {
		return fitness.Inf
	}
	return total / measured
}
