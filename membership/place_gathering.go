package membership

import (
	"cmp"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// The nearer the voters are to each other, the faster writes get. Without zones, nothing keeps them from gathering where
// they fail together. This file warns of that. It refuses nothing.

// nearTrip is the longest round trip, in seconds, of hosts that may be in one place.
const nearTrip = 0.002

// findGathered returns the new voters that are in one place, if the old ones were not. They are all voters, or else a
// quorum. It returns nil if they all have a zone, because then the owner has said where they are.
func (a *assessment) findGathered(from, to []string) []string {
	if len(to) < 3 || len(from) < len(to) || !a.knowsHosts(slices.Concat(from, to)) {
		return nil
	}
	all := func(voters int) int { return voters }
	for _, size := range []func(voters int) int{all, Quorum} {
		group, near := tightestGroup(slices.Sorted(slices.Values(to)), size(len(to)), a.longestDistance)
		if near > nearTrip || every(group, func(h string) bool { return a.hosts[h].Facts.Zone != "" }) {
			continue
		}

		// Within a room, the round trips of machines differ too. Those of virtual machines on one host are several times shorter.
		apart := min(severalTimes*near, max(clearFactor*near, nearTrip))
		_, before := tightestGroup(from, size(len(from)), func(x, y string) fitness.Figure { return a.shortestDistance(x, y, group) })
		if before >= apart {
			return group
		}
	}
	return nil
}

// tightestGroup returns so many hosts whose longest distance is the shortest, and that distance.
func tightestGroup(hosts []string, size int, distance func(x, y string) fitness.Figure) (tightest []string, width fitness.Figure) {
	width = fitness.Inf
	for _, group := range subsets(hosts, size) {
		var longest fitness.Figure
		for i, x := range group {
			for _, y := range group[:i] {
				longest = max(longest, distance(x, y))
			}
		}
		if longest < width {
			tightest, width = group, longest
		}
	}
	return tightest, width
}

// shortestTrip returns the shortest of the medians and means of a pair's round trips, or Inf if there are none. Load only makes
// round trips longer.
func (a *assessment) shortestTrip(x, y string) fitness.Figure {
	shortest, both := fitness.Inf, a.roundTrips(x, y)
	for _, r := range []*fitness.Reading{both.out, both.back} {
		if r == nil {
			continue
		}
		for _, f := range []fitness.Figure{r.P50, r.Lately[0], r.Lately[1], cmp.Or(r.Record, &fitness.Record{}).Typical} {
			if f > 0 {
				shortest = min(shortest, f)
			}
		}
	}
	return shortest
}

func (a *assessment) isOnWifi(host string) bool {
	return a.hosts[host].Facts.Link.Class == fitness.Wifi
}

// longestDistance returns how far apart two hosts are at most, as a round trip.
func (a *assessment) longestDistance(x, y string) fitness.Figure {
	if a.isOnWifi(x) || a.isOnWifi(y) {
		return fitness.Inf
	}
	return a.shortestTrip(x, y)
}

// shortestDistance returns how far apart two hosts are at least, as a round trip. Wi-Fi is slow within one room too. So a host
// on Wi-Fi is apart only from one that is farther from some wired hosts than it is itself.
func (a *assessment) shortestDistance(x, y string, wired []string) (distance fitness.Figure) {
	if a.isOnWifi(x) {
		x, y = y, x
	}
	trip := a.shortestTrip(x, y)
	switch {
	case a.isOnWifi(x), trip == fitness.Inf:
		return 0
	case !a.isOnWifi(y):
		return trip
	}
	for _, w := range wired {
		if far := a.shortestTrip(x, w); far < fitness.Inf {
			distance = max(distance, far-a.shortestTrip(y, w))
		}
	}
	return distance
}

// GatheringWarning says that the votes would be in one place, and how to set zones. It is nil if they would not.
func (d Destination) GatheringWarning() advice.Text {
	if len(d.Gathered) == 0 {
		return nil
	}
	return d.warnGathering("").Text
}

// warnGathering is the warning for a destination whose votes gather. The condition begins its text.
func (d Destination) warnGathering(condition string) Caution {
	votes := "all votes"
	if len(d.Gathered) < len(d.Voters) {
		votes = "most votes (" + strings.Join(d.Gathered, " ") + ")"
	}
	summary := votes + " would be in one place, and could fail together"
	next := advice.Textf("only if you want them apart, name each host's room or site there: %s",
		advice.Sudo("suffrage config set --local agent.zone NAME").There())
	return Caution{Code: VotesGather, Summary: summary, Next: next, Text: advice.Textf("%s%s; %s", condition, summary, next)}
}
