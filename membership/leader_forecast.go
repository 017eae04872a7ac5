package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// This file forecasts writes at a destination. It is in this layer, because a forecast chooses a leader too.

// describeDestinations returns where the swaps lead, and where they would lead with the placement "best" if that
// makes writes faster still. Each may be nil.
func (a *assessment) describeDestinations() (chosen, withBest *Destination) {
	if op := a.in.Open; op != nil {
		return a.destinationOfOpenSwap(*op), nil
	}
	if !a.mayHaveDestination() {
		return nil, nil
	}
	describe := func(r *route) *Destination {
		return a.newDestination(a.voters, r.voters, each(r.swaps, func(m routeSwap) Exchange { return m.Exchange }))
	}
	if a.route != nil {
		chosen = describe(a.route)
	}
	if a.in.Policy.Placement != PlaceBest {
		if r := a.bestRoute(); r != nil && (chosen == nil || isMuchFaster(r.cost.mean(), chosen.After.mean())) {
			withBest, a.routeWithBest = describe(r), r
		}
	}
	return chosen, withBest
}

// bestRoute returns the route under the placement "best", or nil. The search runs once.
func (a *assessment) bestRoute() *route {
	if !a.hasSearchedBest {
		a.searchedBest, a.hasSearchedBest = a.chooseRoute(PlaceBest), true
	}
	return a.searchedBest
}

// mayHaveDestination reports whether a vote can move by itself, and enough is known of the voters to say where.
func (a *assessment) mayHaveDestination() bool {
	// The other hosts remember their links to a voter that sleeps. Without that, nothing is known of it.
	unknown := func(v string) bool {
		recorded := func(peer string) bool { return a.pairReading(peer, v).Record != nil }
		return a.isVoterSilent(v) && (a.in.isInMaintenance(v) || !slices.ContainsFunc(a.voters, recorded))
	}
	return a.in.Policy.Distro().MovesVotes && len(a.voters) >= 3 && len(a.voters) == a.in.Policy.Target &&
		!slices.ContainsFunc(a.voters, unknown)
}

// destinationOfOpenSwap returns where an open swap and those after it lead, or nil.
func (a *assessment) destinationOfOpenSwap(op Operation) *Destination {
	to, from := op.Destination(), append(lists.Without(a.voters, op.About()), op.Out)
	outs, ins := lists.Without(from, append(op.About(), to...)), lists.Without(to, append(op.About(), from...))
	if to == nil || op.TurnedBack != "" || len(outs) != len(ins) {
		return nil
	}
	swaps := []Exchange{{op.Out, op.In}}
	for i := range outs {
		swaps = append(swaps, Exchange{outs[i], ins[i]})
	}
	return a.newDestination(from, to, swaps)
}

// compareWrites returns a destination with only its voters, and the time of a write before and after.
func (a *assessment) compareWrites(from, to []string) Destination {
	leaders := from
	if slices.Contains(from, a.leader) {
		leaders = []string{a.leader}
	}
	d := Destination{Voters: to, Before: a.describeWriteCost(from, leaders), After: a.describeWriteCost(to, to)}
	if faster := a.findFasterLeader(from); faster != "" {
		d.AfterLeaderMove = a.describeWriteCost(from, []string{faster})
	}
	return d
}

// newDestination describes a way to other voters, with the cost of writes and the time that it takes.
func (a *assessment) newDestination(from, to []string, swaps []Exchange) *Destination {
	// After a swap the windows fill again, and the next candidate has to be fit for a whole one.
	p, voters := a.in.Policy, from
	pause := max(p.Cooldown(), fitness.FewWindows*p.Window())
	takes := time.Duration(len(swaps)-1) * pause
	for _, x := range swaps {
		takes += a.predictSwapTime(voters, x)
		voters = x.applyTo(voters)
	}
	if changed := a.in.View.MembershipChanged; a.in.Open == nil && !changed.IsZero() {
		takes += min(pause, max(0, changed.Add(pause).Sub(a.in.Now)))
	}
	d := a.compareWrites(from, to)
	d.Gathered = a.findGathered(from, to)
	d.Swaps, d.Takes = swaps, fitness.Duration(max(takes, p.Window()/5).Round(time.Second))
	return &d
}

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
