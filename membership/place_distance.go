package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
)

// distance is a host's mean round trip to the old voters, and to the new ones.
type distance struct{ before, after fitness.Figure }

// makesVotersDistant reports whether new voters are much farther than the old ones from at least half of the other hosts.
func (a *assessment) makesVotersDistant(ins, outs []string) bool {
	farther, measured := a.findFartherHosts(ins, outs)
	return len(farther) > 0 && 2*len(farther) >= measured
}

// findFartherHosts returns the distances of the other hosts that are much farther from the new voters. It also counts the hosts
// whose distances are known.
func (a *assessment) findFartherHosts(ins, outs []string) (farther []distance, measured int) {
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
	return farther, measured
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
