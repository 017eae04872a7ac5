package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
)

// This file ranks hosts for a place: by zones, then by serious concerns, then by clearly better round trips, and only
// then by the kind of link and the rest. The kind of link can deceive, because a cable may end at a Wi-Fi bridge.

// standingFor returns the figures by which a host is ranked for a place.
func (a *assessment) standingFor(host string, place vacancy) standing {
	h := a.hosts[host]
	s := standing{Standing: fitness.Standing{Host: host, Link: h.Facts.Link.Class,
		Crowd: a.mostInOneZone(append([]string{host}, place.staying...)), WAL: a.reading(host, fitness.WALFsync).Figure}}
	if memory := a.reading(host, fitness.Memory); memory.Band != fitness.Unknown {
		s.Headroom = memory.Figure - memory.Limit.Candidate
	}
	s.Relayed = slices.ContainsFunc(h.Facts.Paths, func(p fitness.Path) bool {
		return p.Kind == "relayed" && slices.Contains(place.beside, p.Peer)
	})
	for _, v := range place.beside {
		s.WorstRTT = max(s.WorstRTT, a.roundTrips(host, v).worstFigure())
		if trip := recordOf(a.pairReading(host, v)).Tail; trip > 0 {
			s.farthest, s.nearest = max(s.farthest, trip), min(cmp.Or(s.nearest, trip), trip)
		}
	}
	against := a.concernsAbout(host)
	s.Warnings, s.comesLast = against.String(), against.serious() != nil || a.risksWrites(host) || a.isTooFastGuest(host)
	return s
}

// tiers groups round trips that are alike. It holds the fastest one of each group, in ascending order. A comparison
// of pairs would give no order, because 4 ms is like 7 ms, and 7 ms is like 13 ms.
type tiers []fitness.Figure

func newTiers(trips []fitness.Figure) (t tiers) {
	slices.Sort(trips)
	for _, trip := range trips {
		if t == nil || isMuchFaster(t[len(t)-1], trip) {
			t = append(t, trip)
		}
	}
	return t
}

// of returns the number of a round trip's group. A clearly better round trip always has a lower one.
func (t tiers) of(trip fitness.Figure) int {
	return count(t, func(fastest fitness.Figure) bool { return fastest <= trip })
}

// ranking is the order of some standings.
type ranking struct {
	farthest, nearest tiers
	rtt, wal          fitness.Limit
}

func (a *assessment) newRanking(all []standing) ranking {
	return ranking{
		farthest: newTiers(each(all, func(s standing) fitness.Figure { return s.farthest })),
		nearest:  newTiers(each(all, func(s standing) fitness.Figure { return s.nearest })),
		rtt:      a.in.Policy.Limits.For(fitness.RTT, 0),
		wal:      a.in.Policy.Limits.For(fitness.WALFsync, 0),
	}
}

// compare orders two of its standings, the better first.
func (r ranking) compare(x, y standing) int {
	x.WAL, y.WAL = max(x.WAL, fastestCreditedFsync), max(y.WAL, fastestCreditedFsync)
	return cmp.Or(x.Crowd-y.Crowd,
		trueFirst(!x.comesLast, !y.comesLast),
		r.farthest.of(x.farthest)-r.farthest.of(y.farthest),
		r.nearest.of(x.nearest)-r.nearest.of(y.nearest),
		x.Compare(y.Standing, r.rtt, r.wal))
}

// isClearlyNearer reports whether a host has clearly better round trips than another, and is as good for the zones.
func (s standing) isClearlyNearer(than standing) bool {
	if s.comesLast && !than.comesLast {
		return false
	}
	return s.Crowd <= than.Crowd && s.farthest <= than.farthest &&
		(isMuchFaster(s.farthest, than.farthest) || isMuchFaster(s.nearest, than.nearest))
}
