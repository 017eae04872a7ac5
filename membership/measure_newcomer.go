package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
	"suffrage/membership/reason"
)

// Samples from before a vote do not count, and the soak is shorter than a window. This file judges the round trips of a
// swap's new voter by the samples that there are, so that the old voter is not fenced for a host whose link has become slow.

// findDoomedLinks returns the new voter's round trips that will miss their limit once their window is full. A link
// that is cut off has its own refusal.
func (a *assessment) findDoomedLinks(op Operation) (doomed []fitness.Reading) {
	if op.Change() != Swap || a.isExcused(op.In) || slices.Contains(op.goal().Tolerated, fitness.RTT) {
		return nil
	}
	for _, peer := range lists.Without(a.peersDuring(op.In, op), []string{op.In}) {
		if r := a.roundTrips(op.In, peer).doomedDirection(); r != nil && !isCutOff(r) && a.hasOtherSoundLink(peer, op.In) {
			doomed = append(doomed, *r)
		}
	}
	return doomed
}

// doomedDirection returns the reading of a direction that already has too many slow pings, or nil.
func (b pairReadings) doomedDirection() *fitness.Reading {
	for _, r := range []*fitness.Reading{b.out, b.back} {
		if r != nil && r.Doomed() {
			return r
		}
	}
	return nil
}

// hasOtherSoundLink reports whether a host's link to any third one is within the limit so far. If none is, that host is the
// slow end, and no window has shown that yet.
func (a *assessment) hasOtherSoundLink(host, except string) bool {
	return slices.ContainsFunc(lists.Without(a.names, []string{host, except}), func(third string) bool {
		b := a.roundTrips(host, third)
		return b.out != nil && b.out.Count > 0 && b.doomedDirection() == nil && !a.isSlow(host, third, 0)
	})
}

// latelySamples is the number of samples from which a reading has its newest medians.
const latelySamples = 20

// linksOfGain returns the new voter's round trips if its swap is for faster writes. Such a swap tolerates the limits, or stays
// below them, so only the record tells whether a link has become slow.
func (a *assessment) linksOfGain(op Operation) []*fitness.Reading {
	if g := op.goal(); !g.Best || !g.Gain || a.hosts[op.In] == nil {
		return nil
	}
	peers := lists.Without(a.peersDuring(op.In, op), []string{op.In})
	links := each(peers, func(peer string) *fitness.Reading { return a.pairReading(op.In, peer) })
	return only(links, func(r *fitness.Reading) bool { return r.Record != nil && r.Count > 0 })
}

// countMissingPings returns how many more pings findLostGain needs.
func (a *assessment) countMissingPings(op Operation) (missing int) {
	for _, link := range a.linksOfGain(op) {
		missing = max(missing, latelySamples-link.Count)
	}
	return missing
}

// findLostGain returns a reason if a swap for faster writes would end on a slower host, because all links of the new voter have become
// much slower than their records.
func (a *assessment) findLostGain(op Operation) (lost *reason.Undo) {
	if a.hosts[op.Out] == nil {
		return nil
	}
	for _, link := range a.linksOfGain(op) {
		now, old := link.Lately[0], max(a.expectedTrip(op.Out, link.Peer), a.pairReading(op.Out, link.Peer).Lately[0])
		if !isMuchFaster(link.Record.Typical, now) || !isSlower(now+a.expectedFsync(op.In), old+a.expectedFsync(op.Out)) {
			return nil
		}
		slowed := reason.SlowedLink{Peer: link.Peer, Now: now, Recorded: link.Record.Typical}
		lost = &reason.Undo{Kind: reason.GainLost, Host: op.In, Other: op.Out, Link: slowed}
	}
	return lost
}
