package membership

import "suffrage/fitness"

// tripFactor replaces leadFactor if only etcd's own round trips are known.
const tripFactor = 4

// ByTrips is the Source of a Leadership that was judged by etcd's own round trips.
const ByTrips = "etcd's own round trips"

// tripBetween returns etcd's own round trip between two voters. The slower of its two directions counts.
func (a *assessment) tripBetween(x, y string) (way Trip, known bool) {
	x, y = a.memberID[x], a.memberID[y]
	for _, t := range a.in.View.Trips.Pairs {
		samePair := t.From == x && t.To == y || t.From == y && t.To == x
		isSlower := t.Most > way.Most || t.Most == way.Most && t.Least > way.Least
		if samePair && (!known || isSlower) {
			way, known = t, true
		}
	}
	return way, known
}

// longestTrip returns the upper bound of etcd's own round trip between two voters.
func (a *assessment) longestTrip(x, y string) fitness.Figure {
	if t, known := a.tripBetween(x, y); known {
		return t.Most
	}
	return fitness.Inf
}

// tripsOnly returns the delays of a write whose other parts take no time.
func tripsOnly(trip func(x, y string) fitness.Figure) fitness.Delays {
	return fitness.Delays{Fsync: func(string) fitness.Figure { return 0 }, Trip: trip}
}

// writeTimeByTrips returns how long a write takes with a leader by etcd's own round trips, for a fleet without
// agents. The time that the disks take is unknown and left out.
func (a *assessment) writeTimeByTrips(leader string) WriteTime {
	shortest := func(x, y string) fitness.Figure {
		t, _ := a.tripBetween(x, y)
		return t.Least
	}
	return a.writeTimeBetween(tripsOnly(shortest), tripsOnly(a.longestTrip), leader)
}

// isWorthMoving reports whether a write with another leader is worth a leader move.
func (a *assessment) isWorthMoving(now, next WriteTime) bool {
	return ClearlyFaster(now.Least, next.Most) && (a.in.View.HasAgents() || now.Least >= tripFactor*next.Most)
}
