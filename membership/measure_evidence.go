package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
)

// evidence returns the readings by which a host is judged: its own, and its round trips with each
// of the given voters. A missing reading counts as unknown, except for stalls. The next call overwrites the
// result: with a thousand hosts this is most of what a decision costs, so all calls share one
// slice.
func (a *assessment) evidence(host string, voters []string) []fitness.Reading {
	if a.scratch == nil {
		a.scratch = make([]fitness.Reading, 0, len(fitness.HostSignals)+len(a.voters)+1)
	}
	out := a.scratch[:0]
	for i, r := range a.readingsOf(host).own {
		if fitness.HostSignals[i] == fitness.Stall && !a.hasStallsToJudge(host) {
			continue
		}
		if r == nil {
			r = new(a.missingReading(fitness.HostSignals[i], host, ""))
		}
		out = append(out, *r)
	}
	for _, v := range voters {
		if v != host {
			out = append(out, *a.pairReading(host, v))
		}
	}
	a.scratch = out
	return out
}

// reading returns a host's own reading of a signal. It is unknown if there is none.
func (a *assessment) reading(host string, s fitness.Signal) *fitness.Reading {
	if r := a.readingsOf(host).own[slices.Index(fitness.HostSignals[:], s)]; r != nil {
		return r
	}
	return new(a.missingReading(s, host, ""))
}

// counterpart is another host's reading of the same signal, and towards the same peer.
func (a *assessment) counterpart(r *fitness.Reading, host string) *fitness.Reading {
	if r.Peer != "" {
		return a.pairReading(host, r.Peer)
	}
	return a.reading(host, r.Signal)
}

// pairReading returns the worse of the two round-trip readings between a host and a voter.
//
// If the host's own reading is unknown, so is the pair, because a dead probe is never fine.
// Exception: the voter finds the pair slow. So a silent host is judged by the pings that others
// lost to it.
//
// If only the voter's reading is unknown, that does not count here. It is a refusal about the
// voter. Otherwise an agent that has just started would make every voter unknown.
func (a *assessment) pairReading(host, voter string) *fitness.Reading {
	b := a.roundTrips(host, voter)
	out := b.out
	if out == nil {
		out = new(a.missingReading(fitness.RTT, host, voter))
	}
	if b.back == nil || b.back.Band == fitness.Unknown || !isWorse(b.back, out) {
		return out
	}
	turned := *b.back // as seen from the host
	turned.Host, turned.Peer = turned.Peer, turned.Host
	return &turned
}

// isWorse reports whether reading a is worse than b. The order is over, unknown, between, under.
// Within the band over, the reading that has held longer is worse. Within the other bands, it
// is the one that has held shorter. After that the higher figure is worse.
func isWorse(a, b *fitness.Reading) bool {
	if x, y := slices.Index(bands, a.Band), slices.Index(bands, b.Band); x != y {
		return x > y
	}
	if a.Held != b.Held {
		return (a.Held > b.Held) == (a.Band == fitness.Over)
	}
	return a.Figure > b.Figure
}

// bands are ordered by how bad they are for a pair, the best first.
var bands = []fitness.Band{fitness.Under, fitness.Between, fitness.Unknown, fitness.Over}

// missingReading returns an unknown reading in place of one that the inputs lack. Its note says why.
func (a *assessment) missingReading(s fitness.Signal, host, peer string) fitness.Reading {
	note := "no samples from " + host
	if h := a.hosts[host]; h == nil || !h.Reachable {
		note = "the agent on " + host + " does not answer"
	}
	return fitness.Reading{Signal: s, Host: host, Peer: peer, Note: note, Since: a.in.Now, Limit: a.in.Policy.Limits.For(s, 0)}
}

// violations are the readings by which a voter has been unfit for a whole window, for a text or its figures.
func (a *assessment) violations(voter string) []fitness.Reading {
	return a.withDecidingLimits(voter,
		only(a.evidence(voter, a.voters), func(r fitness.Reading) bool { return isOverFor(&r, fitness.Whole) }))
}

// isUnknown reports whether a reading cannot be judged, for instance because samples are missing.
func isUnknown(r fitness.Reading) bool { return r.Band == fitness.Unknown }

// lostInARow is how many pings in a row must be lost for a pair to count as cut off. A lossy link
// loses one or two.
const lostInARow = 3

// isCutOff reports whether the newest pings of a pair were lost.
func isCutOff(r *fitness.Reading) bool {
	return r != nil && r.Signal == fitness.RTT && r.LostNow >= lostInARow
}

// missesCandidateLimit reports whether a reading is unknown, or not good enough for a new voter.
func missesCandidateLimit(r fitness.Reading) bool { return r.Band != fitness.Under }

// figuresOf turns readings into the figures of a refusal or a plan. For an unknown reading, the
// figure is its number of samples.
func figuresOf(readings []fitness.Reading) []Datum {
	out := make([]Datum, 0, len(readings))
	for _, r := range readings {
		limit := r.Limit.Candidate
		d := Datum{Name: string(r.Signal), Value: r.Figure, Limit: &limit,
			Unit: r.Signal.Unit(), Peer: r.Peer, Count: r.Count, Since: r.Since}
		switch r.Band {
		case fitness.Over:
			limit = r.Limit.Voter
		case fitness.Unknown:
			limit = fitness.WindowSize
			d.Name, d.Value, d.Unit, d.Since = d.Name+"_samples", fitness.Figure(r.Count), "1", time.Time{}
		}
		out = append(out, d)
	}
	return out
}

// describeReadings puts at most so many readings into words, the worst first.
func describeReadings(readings []fitness.Reading, most int) string {
	reasons := fitness.Judge("", readings).Reasons
	if len(reasons) > most {
		moveWorstToFront(reasons)
	}
	return joinAtMost(each(reasons, fitness.Reason.String), most)
}

// moveWorstToFront keeps a time that is much further over its limit than the first one from hiding behind "and 1 more".
func moveWorstToFront(reasons []fitness.Reason) {
	excess := func(r fitness.Reason) fitness.Figure {
		if r.Band != fitness.Over || !r.Signal.Spec().Slows() || r.Limit <= 0 {
			return 0
		}
		return r.Figure / r.Limit
	}
	worst := 0
	for i, r := range reasons {
		if excess(r) > excess(reasons[worst]) {
			worst = i
		}
	}
	if r := reasons[worst]; excess(reasons[0]) > 0 && excess(r) >= clearFactor*excess(reasons[0]) {
		copy(reasons[1:], reasons[:worst])
		reasons[0] = r
	}
}

// withReadings adds the readings behind a refusal: in words, and as figures.
func (r Refusal) withReadings(readings []fitness.Reading, most int) Refusal {
	r.Detail += ": " + describeReadings(readings, most)
	r.Figures = append(r.Figures, figuresOf(readings)...)
	return r
}
