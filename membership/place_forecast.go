package membership

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// planFirstSwap returns the first swap of a route, with its reasons in words.
func (a *assessment) planFirstSwap(r *route) *Plan {
	m := r.swaps[0]
	var why []advice.Text
	var figures []Datum
	switch {
	case a.endsShortfall(m):
		why = []advice.Text{advice.Textf("%s has %s of memory available, which is safe but below the limit of %s, and %s is no worse in links, disk and absences",
			m.Out, m.cured.Figure.Text("B"), m.cured.Limit.Voter.Text("B"), m.In)}
		figures = figuresOf([]fitness.Reading{*m.cured})
	case m.endsLastingTrouble():
		bad := a.violations(m.Out)
		why, figures = []advice.Text{advice.From(m.Out + " is unfit: " + describeReadings(bad, 3))}, figuresOf(bad)
		switch by := a.blameOf(m.Out).By; {
		case by == "witnesses":
			why = append(why, advice.From("other hosts find it slow too"))
		case by == "order" && len(r.swaps) == 1:
			why = append(why, advice.From("either end of the pair may be the slow one, so this one moves first, and the other is checked after the cooldown"))
		}
	default:
		why, figures = a.explainGain(r)
	}
	why = append(why, a.describeNewcomer(m.standing, m.place))
	why = append(why, a.describePowerCuts(slices.Concat(r.outs, r.ins))...)
	ranked, _ := a.rankCandidates(m.place)
	ranked = only(ranked, func(s fitness.Standing) bool { return !slices.Contains(m.place.beside, s.Host) }) // they get other votes
	p := &Plan{Out: m.Out, In: m.In, OutMember: a.member[m.Out], Figures: figures,
		Steps: a.withStepDown(Swap, m.Out, planSteps(Swap, m.Out, m.In)), Ranked: a.formatRanking(m.standing, ranked), Goal: a.goalOf(r, m)}
	return p.because(joinReasons(why))
}

// goalOf returns what an operation has to store about its swap's route.
func (a *assessment) goalOf(r *route, m routeSwap) *Goal {
	return &Goal{Voters: r.finalVoters, Beside: m.place.beside, Tolerated: m.place.tolerated, Gain: !a.replacesUnfitVoter(m),
		Partial: len(r.swaps) > 1 || len(r.core) < len(r.voters), Best: a.in.Policy.Placement == PlaceBest}
}

// replacesUnfitVoter reports whether a swap ends trouble that has made its voter unfit for a whole window.
func (a *assessment) replacesUnfitVoter(m routeSwap) bool {
	return m.endsLastingTrouble() && !a.endsShortfall(m)
}

// explainGain returns the reasons and figures for a swap that is planned because it makes writes faster.
func (a *assessment) explainGain(r *route) (why []advice.Text, figures []Datum) {
	m, p := r.swaps[0], r.price
	// The expected cost decides, but it is only among the figures: beside the time of a write it would confuse.
	gain := cmp.Or(a.compareWrites(a.voters, r.voters).Gain(), "they are the more reliable choice")
	why = []advice.Text{advice.Textf("the best voters are %s: by the records of %s, %s",
		strings.Join(r.voters, " "), text.EstimateInWords(time.Duration(p.windows)*a.in.Policy.Window()), gain)}
	figures = []Datum{{Name: "expected_cost", Value: p.before, Limit: &p.after, Unit: "s"}}
	distant := func(v string) bool {
		return v != m.Out && isMuchFaster(a.estimateTime(m.In, v).time, a.estimateTime(m.Out, v).time)
	}
	if a.hosts[m.Out].Facts.Zone == "" && slices.ContainsFunc(m.place.beside, distant) {
		why = append(why, advice.Textf("if %s is distant on purpose: %s, or %s",
			m.Out, advice.Run("suffrage host pin %s", m.Out), advice.Run("suffrage host witness %s", m.Out)))
	}
	return why, figures
}

// describeNewcomer returns the part of a plan's reason about the host that gets the vote.
func (a *assessment) describeNewcomer(s fitness.Standing, place vacancy) advice.Text {
	s, phrase := a.asVoter(s), s.Host+" is fit"
	missed := only(slices.Clone(place.tolerated), func(signal fitness.Signal) bool {
		misses := func(r fitness.Reading) bool { return r.Signal == signal && limitsLikelyMissed(&r) > 0 }
		return signal == fitness.Memory || slices.ContainsFunc(a.evidence(s.Host, place.beside), misses)
	})
	if s.Headroom < 0 && !slices.Contains(missed, fitness.Memory) {
		phrase += " as a standby"
	}
	if len(missed) > 0 {
		phrase = s.Host + " is the best choice, although as a voter it misses the limit for " + strings.Join(each(missed, func(s fitness.Signal) string { return string(s) }), " and ")
	} else if s.WAL == 0 { // between one voter and three, nobody waits for a window
		phrase = s.Host + " has missed no limit so far"
	}
	phrase += ": " + s.Details()
	for _, op := range slices.Backward(a.history) {
		if ago := a.in.Now.Sub(op.Ended); op.Out == s.Host && op.Outcome == Completed && ago < quarantineMost {
			return advice.Textf("%s; it lost its vote %s ago: %s", phrase, text.EstimateInWords(ago), advice.Run("suffrage operations show %s", op.ID))
		}
	}
	return advice.From(phrase)
}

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
		if r := a.chooseRoute(PlaceBest); r != nil && (chosen == nil || isMuchFaster(r.cost.mean(), chosen.After.mean())) {
			withBest, a.routeWithBest = describe(r), r
		}
	}
	return chosen, withBest
}

// noteBestBlocked says if the first swap with the placement "best" would be refused too, so that nobody sets it in
// vain. It leaves out refusals that end by waiting, and silent voters: keepAwakeAdvice covers these.
func (a *assessment) noteBestBlocked(d *Decision) {
	m := a.routeWithBest.swaps[0]
	refusals := only(a.checkGuards(change{kind: Swap, leaves: a.in.View.voterOn(m.Out)}, planning), func(r Refusal) bool {
		return r.Kind == Owner && r.Code != VoterDown || r.Code == VersionSkew
	})
	if r := a.routeWithBest.unmetNeed; r != nil && !r.Code.AboutWindows() {
		refusals = append(refusals, cannotGetVote(m.In, *r))
	}
	if len(refusals) == 0 {
		return
	}
	sortRefusals(refusals)
	if r := refusals[0]; d.hasRefusal(r) {
		d.addWarnings(BestBlocked, advice.Textf("--placement best would be refused too, until %s is lifted", r.Code))
	} else {
		d.addWarnings(BestBlocked, advice.Textf("--placement best would be refused: %s → %s", r.Detail, r.NextStep()))
	}
}

// mayHaveDestination reports whether a vote can move by itself, and enough is known of the voters to say where.
func (a *assessment) mayHaveDestination() bool {
	// The other hosts remember their links to a voter that sleeps. Without that, nothing is known of it.
	unknown := func(v string) bool {
		recorded := func(peer string) bool { return a.pairReading(peer, v).Record != nil }
		return a.isVoterSilent(v) && (a.in.isInMaintenance(v) || !slices.ContainsFunc(a.voters, recorded))
	}
	return a.in.Policy.Distro().MovesVotes && len(a.voters) >= 3 && len(a.voters) == a.in.Policy.Target && !slices.ContainsFunc(a.voters, unknown)
}

// keepAwakeAdvice tells the owner which hosts to keep awake, if a silent voter prevents better voters.
func (a *assessment) keepAwakeAdvice() []advice.Text {
	away := only(slices.Clone(a.voters), a.isVoterSilent)
	if len(away) == 0 || a.troubles == nil || a.in.Open != nil || a.in.Request != nil {
		return nil
	}
	to, withBest := a.describeDestinations()
	var setBest advice.Text
	if to == nil {
		to, setBest = withBest, advice.Textf("run %s, and ", BestAdvice(Active))
	}
	if to == nil {
		return nil
	}
	awake := only(slices.Clone(a.voters), func(v string) bool { return a.isVoterSilent(v) || !slices.Contains(to.Voters, v) })
	takes := to.Takes.Std() + fitness.FewWindows*a.in.Policy.Window() // the windows fill again first
	return []advice.Text{advice.Textf("no vote moves without %s; to get the voters %s, %skeep %s awake for %s",
		joinWithAnd(away), strings.Join(to.Voters, " "), setBest, joinWithAnd(awake), text.EstimateInWords(takes))}
}

// joinWithAnd returns "h1, h2 and h3". It needs at least one host.
func joinWithAnd(hosts []string) string {
	last := len(hosts) - 1
	if last == 0 {
		return hosts[0]
	}
	return strings.Join(hosts[:last], ", ") + " and " + hosts[last]
}

// destinationOfOpenSwap returns where an open swap and those after it lead, or nil.
func (a *assessment) destinationOfOpenSwap(op Operation) *Destination {
	to, from := op.Destination(), append(without(a.voters, op.About()), op.Out)
	outs, ins := without(from, append(op.About(), to...)), without(to, append(op.About(), from...))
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
	return Destination{Voters: to, Before: a.writeCost(from, leaders), After: a.writeCost(to, to)}
}

// newDestination describes a way to other voters, with the cost of writes and the time that it takes.
func (a *assessment) newDestination(from, to []string, swaps []Exchange) *Destination {
	// After a swap the windows fill again, and the next candidate has to be fit for a whole one.
	p, voters := a.in.Policy, from
	pause := max(p.Cooldown(), fitness.FewWindows*p.Window())
	takes := time.Duration(len(swaps)-1) * pause
	for _, x := range swaps {
		takes += a.predictSwapTime(voters, x.In)
		voters = append(without(voters, []string{x.Out}), x.In)
	}
	if changed := a.in.View.MembershipChanged; a.in.Open == nil && !changed.IsZero() {
		takes += min(pause, max(0, changed.Add(pause).Sub(a.in.Now)))
	}
	d := a.compareWrites(from, to)
	d.Swaps, d.Takes = swaps, fitness.Duration(max(takes, p.Window()/5).Round(time.Second))
	return &d
}

// On a LAN, a swap waits about serverStartTime for K3s to start and stop. The new API server also needs about
// startRoundTrips to the quorum. docs/7-background/k3s.md#seen-with-a-real-k3s has the measurements.
const (
	serverStartTime = time.Minute
	startRoundTrips = 500
)

// predictSwapTime returns about how long it takes to give a host the vote of one of these voters. That is twice the
// soak, and with K3s the start of a server. It does not include a drain.
func (a *assessment) predictSwapTime(voters []string, in string) time.Duration {
	takes := 2 * a.in.Policy.Soak.Std()
	if !a.in.Policy.Distro().Embedded || len(voters) == 0 {
		return takes
	}
	trips := each(voters, func(v string) fitness.Figure { return a.estimateTime(in, v).time })
	slices.Sort(trips)
	if trip := trips[Quorum(len(voters)+1)-2]; trip < fitness.Inf { // the new voter is a part of the quorum
		takes += time.Duration(startRoundTrips*min(trip, maxRoundTrip)) * time.Second
	}
	return takes + serverStartTime
}
