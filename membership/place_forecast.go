package membership

import (
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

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

// noteBestBlocked says if the first swap with the placement "best" would be refused too, so that nobody sets it in
// vain. It leaves out refusals that end by waiting, and silent voters: adviseKeepingAwake covers these.
func (a *assessment) noteBestBlocked(d *Decision) {
	m := a.routeWithBest.swaps[0]
	refusals := only(a.checkGuards(change{kind: Swap, leaves: a.in.View.VoterOn(m.Out)}, planning), func(r Refusal) bool {
		return r.Kind == Owner && r.Code != VoterDown || r.Code == VersionSkew
	})
	if r := a.routeWithBest.unmetNeed; r != nil && !r.Code.AboutWindows() {
		refusals = append(refusals, cannotGetVote(m.In, *r))
	}
	if r := a.routeWithBest.harm; r != nil {
		refusals = append(refusals, *r)
	}
	if len(refusals) == 0 {
		return
	}
	sortRefusals(refusals)
	if r := refusals[0]; d.hasRefusal(r) {
		d.addCautions(BestBlocked, Caution{Code: BestBlocked, Summary: "that would be refused too",
			Text: advice.Textf("--placement best would be refused too, until %s is lifted", r.Code)})
	} else {
		d.addCautions(BestBlocked, Caution{Code: BestBlocked, Subject: r.Subject, Summary: r.Summary, Next: r.NextStep(),
			Text: advice.Textf("--placement best would be refused: %s → %s", r.Detail, r.NextStep())})
	}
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

// adviseKeepingAwake tells the owner which hosts to keep awake, if a silent voter prevents better voters.
func (a *assessment) adviseKeepingAwake(d *Decision) {
	away := only(slices.Clone(a.voters), a.isVoterSilent)
	if len(away) == 0 || a.troubles == nil || a.in.Open != nil || a.in.Request != nil {
		return
	}
	to, withBest := a.describeDestinations()
	var setBest advice.Text
	if to == nil {
		to, setBest = withBest, advice.Textf("run %s, and ", BestAdvice(a.in.Policy.Mode))
	}
	if to == nil {
		return
	}
	awake := only(slices.Clone(a.voters), func(v string) bool { return a.isVoterSilent(v) || !slices.Contains(to.Voters, v) })
	takes := to.Takes.Std() + fitness.FewWindows*a.in.Policy.Window() // the windows fill again first
	warning := advice.Textf("no vote moves without %s; to get the voters %s, %skeep %s awake for %s",
		text.JoinNames(away), strings.Join(to.Voters, " "), setBest, text.JoinNames(awake), text.EstimateInWords(takes))

	// The advice is for laptops that hand their votes over. A single server that is off only has to come back.
	leaving := lists.Without(a.voters, to.Voters)
	sleeps := func(v string) bool {
		return slices.Contains(leaving, v) && (len(leaving) > 1 || len(a.hosts[v].Absences) > 1)
	}
	d.addCautions("", Caution{Text: warning, IsConsequence: !slices.ContainsFunc(away, sleeps)})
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

// On a LAN, a swap waits about serverStartTime for K3s to start and stop. The new API server also needs about
// startRoundTrips to the quorum. docs/7-background/performance.md#with-a-real-k3s has the measurements.
const (
	serverStartTime = time.Minute
	startRoundTrips = 500
)

// predictSwapTime returns about how long it takes to give a host the vote of one of these voters. That is twice the
// soak, and with K3s the start of a server. A drain counts only if a disruption budget is known to hold it.
func (a *assessment) predictSwapTime(voters []string, x Exchange) time.Duration {
	takes := 2 * a.in.Policy.Soak.Std()
	if !a.in.Policy.Distro().Embedded || len(voters) == 0 {
		return takes
	}
	if out := a.in.View.host(x.Out); a.in.shouldDrain(x.Out) && out.Node != nil && out.Node.ClosedBudget {
		takes += a.in.Policy.DrainTimeout.Std()
	}
	trips := each(voters, func(v string) fitness.Figure { return a.estimateTime(x.In, v).time })
	slices.Sort(trips)
	if trip := trips[Quorum(len(voters)+1)-2]; trip < fitness.Inf { // the new voter is a part of the quorum
		takes += time.Duration(startRoundTrips*min(trip, maxRoundTrip)) * time.Second
	}
	return takes + serverStartTime
}
