package membership

import "suffrage/fitness"

// The layer place chooses a route (place_route.go). Its types are here, because the assessment keeps that choice, and guards read it.

// route is a destination and the swaps that lead to it.
type route struct {
	outs, ins []string // the voters that go, and the hosts that get their votes
	voters    []string // sorted
	// finalVoters equal voters, unless the route is a part of the way to the begun destination. Then they are that
	// destination, so that one bad window of a later candidate does not cancel it.
	finalVoters []string
	// core are the voters of the destination against which round trips are judged.
	core []string
	price
	// isGain is set if the route is a gain. Otherwise each of its swaps has to be a repair.
	isGain bool
	// regains is the lost zone that the route gives its vote back, or nil. Such a route is neither a gain nor a repair.
	regains *lostZone
	swaps   []routeSwap
	// unmetNeed is what the first swap's candidate still lacks, or nil.
	unmetNeed *Refusal
	// harm keeps the controller from this route, or is nil. acceptedHarms counts those that a failing voter outweighs.
	harm          *Refusal
	acceptedHarms int
}

// isReady reports whether the route's first swap can be planned.
func (r *route) isReady() bool { return r.unmetNeed == nil && r.harm == nil }

// countRepairs counts the swaps that end a voter's trouble.
func (r *route) countRepairs() int {
	return count(r.swaps, func(m routeSwap) bool { return m.cured != nil })
}

// routeSwap is one swap of a route.
type routeSwap struct {
	Exchange
	place    vacancy
	standing standing
	// cured is the trouble of Out that In does not have, or nil.
	cured *fitness.Reading
}

// endsLastingTrouble reports whether the swap ends trouble that has lasted for a whole window.
func (m routeSwap) endsLastingTrouble() bool { return isOverFor(m.cured, fitness.Whole) }

// replacesUnfitVoter reports whether a swap ends trouble that has made its voter unfit for a whole window.
func (a *assessment) replacesUnfitVoter(m routeSwap) bool {
	return m.endsLastingTrouble() && !a.endsShortfall(m)
}

// replacesFailingVoter reports whether a swap ends lasting trouble by which its voter's etcd may stop, or keeps stopping.
func (a *assessment) replacesFailingVoter(m routeSwap) bool {
	return m.endsLastingTrouble() && a.isDangerous(m.cured)
}

// price compares the expected cost of the present voters with that of a route's.
type price struct {
	cost WriteCost // with the route's voters
	// The time away of the voters that stay is the same before and after, so it is left out.
	before, after fitness.Figure
	margin        fitness.Figure // about the new voters' links
	// fixedBefore and fixedAfter are the parts of before and after that slow voters cause, although they stay.
	fixedBefore, fixedAfter fitness.Figure
	// windows is the length of the shortest record behind these figures. It is 0 if writes are unknown.
	windows int
}

func (p price) afterWithMargin() fitness.Figure { return p.after + p.margin }
func (p price) saving() fitness.Figure          { return p.before - p.afterWithMargin() }

// isClearGain reports whether the saving alone justifies a swap. With records of a day, less is enough. What no swap
// changes does not hide a gain. The total then falls too, because fixedAfter is never above fixedBefore.
func (p price) isClearGain() bool {
	isClear := func(before, after fitness.Figure) bool {
		lasting := p.windows >= fitness.DayWindows && 1.5*after <= before && before-after >= 2*noise
		return lasting || isMuchFaster(after, before)
	}
	return isClear(p.before, p.afterWithMargin()) || isClear(p.before-p.fixedBefore, p.afterWithMargin()-p.fixedAfter)
}

// standing is what a host is ranked by.
type standing struct {
	fitness.Standing
	// farthest and nearest are the worst and the best recorded p99 of its round trips to the other voters. If one of
	// those is far from all hosts, only nearest tells the hosts apart.
	farthest, nearest fitness.Figure
	// comesLast: a serious concern speaks against the host, or its disk may ignore fsync. Warnings has all concerns in words.
	comesLast bool
}

// pastSwap is a completed swap, with the number of zone losses that the voters survived before and after it.
type pastSwap struct {
	*Operation
	before, after int
}

// lostZone is a zone that an automatic swap has given up.
type lostZone struct {
	swap pastSwap
	// holder is the voter that has that vote now.
	holder string
	// isRepeated is set if the vote had already gone back to the host that lost it.
	isRepeated bool
}
