package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// mostInOneZone returns the largest number of these hosts in one zone. Hosts without a zone do not count, except for
// several guests that may share a machine.
func (a *assessment) mostInOneZone(hosts []string) (most int) {
	if guests := count(hosts, a.mayShareMachine); guests > 1 {
		most = guests
	}
	for _, n := range a.countByZone(hosts) {
		most = max(most, n)
	}
	return most
}

// judgeCandidate returns what a host is ranked by, or why it cannot take a place.
func (a *assessment) judgeCandidate(host string, place vacancy) (standing, *Refusal) {
	if r := cmp.Or(a.checkNeeds(host, place, planning), a.checkNotSlowerThanOutgoing(host, place)); r != nil {
		return standing{}, new(cannotGetVote(host, *r))
	}
	return a.standingFor(host, place), nil
}

// checkCandidate says why a host is not good enough for a place on a route, or returns nil.
// It does not ask for whole windows: only the next swap needs them (needFit).
func (s *search) checkCandidate(to *route, in string, place vacancy) *Refusal {
	for _, r := range s.evidence(in, place.beside) {
		refuse := func(why string) *Refusal {
			return new(hold(NoCandidate, in, why, improveAdvice(in, []fitness.Reading{r}, nil)))
		}
		switch {
		case r.Signal.Spec().Recorded() && recordOf(&r).Windows == 0:
			return new(hold(SamplesMissing, in, "its "+subjectOf(r.Signal)+" is not measured yet", waitForSamples))
		case r.Peer != "" && expectedTime(&r) > s.electionTimeout()/2:
			return refuse("its round trip to " + r.Peer + " takes over half the election timeout")
		case limitsLikelyMissed(&r) == 0, s.isTolerable(r, place.tolerated), s.best && r.Signal == fitness.Memory, s.wasPeerToBlame(&r):
		case s.missesOnlyLargeQuota(&r):
		case s.best && !to.isGain && r.Signal != fitness.Stability:
			noGain := refuse(fmt.Sprintf("its %s misses the limit, and writes would not get clearly faster", subjectOf(r.Signal)))
			return new(noGain.withDetail(fmt.Sprintf(": the expected cost would be %s instead of %s",
				to.afterWithMargin().Text("s"), to.before.Text("s"))))
		default:
			return refuse("its " + subjectOf(r.Signal) + " misses the limit again and again")
		}
	}
	// The server that it will run takes memory. That may be too much for the limit, but not for safety.
	if has, needs := s.memoryAsVoter(in), s.leastMemory(in); has < needs {
		return new(owner(NoCandidate, in,
			fmt.Sprintf("as a voter it would have %s of memory available, and needs %s", has.Text("B"), needs.Text("B")),
			advice.Textf("free some memory on %s; to see its figures: %s", in, advice.Run("suffrage explain %s", in))))
	}
	return nil
}

// wasPeerToBlame reports whether a link's repeated trouble has ended, like a voter's towards the same peer.
func (a *assessment) wasPeerToBlame(link *fitness.Reading) bool {
	calmAgain := func(r *fitness.Reading) bool { return r.Band == fitness.Under && missesRepeatedly(r) }
	return link.Peer != "" && calmAgain(link) &&
		slices.ContainsFunc(a.voters, func(v string) bool { return calmAgain(a.pairReading(v, link.Peer)) })
}

// checkNotSlowerThanOutgoing refuses a candidate that is slower than the voter it replaces, towards a voter
// that it is not judged beside. Those round trips may miss the limit.
//
// Exception: a voter that leaves later does not bind a candidate whose link to it is about as good as the other voters'.
// Two voters behind one slow uplink are fast only to each other.
func (a *assessment) checkNotSlowerThanOutgoing(host string, place vacancy) *Refusal {
	for _, v := range a.voters {
		if v == place.out || slices.Contains(place.beside, v) || !a.isSlow(host, v, 0) {
			continue
		}
		if a.leavesLater(v) && a.isAboutAsNearAsVoters(host, v) {
			continue
		}
		if is, was := expectedTime(a.pairReading(host, v)), expectedTime(a.pairReading(place.out, v)); isSlower(is, was) {
			return new(hold(NoCandidate, host,
				fmt.Sprintf("its round trip to %s takes %s, but %s's takes %s", v, is.Text("s"), place.out, was.Text("s")),
				waitOrImproveAdvice(host, []fitness.Reading{*a.pairReading(host, v)}, a.waitUntilFitAdvice(host))))
		}
	}
	return nil
}

// leavesLater reports whether a voter is unfit, and may lose its vote to the next candidate.
func (a *assessment) leavesLater(voter string) bool {
	return len(a.troubles[voter]) > 0 && a.checkMayLoseVote(voter) == nil
}

// isAboutAsNearAsVoters reports whether some other voter's link to a voter is not clearly faster than a host's.
func (a *assessment) isAboutAsNearAsVoters(host, voter string) bool {
	own := expectedTime(a.pairReading(host, voter))
	return slices.ContainsFunc(a.voters, func(other string) bool {
		theirs := expectedTime(a.pairReading(other, voter))
		return other != voter && theirs < fitness.Inf && !isMuchFaster(theirs, own)
	})
}

// slowsQuorum reports whether a set of voters has a slower quorum than the set before it, and misses the limit.
func (a *assessment) slowsQuorum(before, after []string) bool {
	trip := a.quorumTrip(after)
	return trip > a.in.Policy.Limits.For(fitness.RTT, 0).Voter && isSlower(trip, a.quorumTrip(before))
}

// quorumTrip returns the round trip within which the best leader of these voters hears from a quorum.
func (a *assessment) quorumTrip(voters []string) fitness.Figure {
	best := fitness.Inf
	for _, leader := range voters {
		trips := []fitness.Figure{0} // the leader itself
		for _, v := range lists.Without(voters, []string{leader}) {
			trips = append(trips, a.expectedTrip(leader, v))
		}
		slices.Sort(trips)
		best = min(best, trips[Quorum(len(voters))-1])
	}
	return best
}

// shortlist returns the best of the standbys that suit one of the leavers. It bounds the search to about 500
// sets. For each unfit voter it includes a standby that keeps the zones, if there is one, and prefers one whose swap does no harm.
func (s *search) shortlist(standbys []string, suits func(in, out string) bool) (pool []string) {
	if len(s.leavers) == 0 {
		return nil
	}
	var preferred map[string]bool
	if len(s.blame.Hosts) > 1 {
		preferred = s.pairedStandbys()
	}
	ranked := s.rankStandbys(standbys, s.leavers, preferred)
	for _, c := range ranked {
		if len(pool) < max(3, 11-len(s.voters)) && slices.ContainsFunc(s.leavers, func(out string) bool { return suits(c.Host, out) }) {
			pool = append(pool, c.Host)
		}
	}
	for _, out := range s.leavers {
		if len(s.troubles[out]) == 0 {
			continue
		}
		keepsZones := func(in string) bool { return s.swapKeepsZones(Exchange{out, in}) && suits(in, out) }
		isHarmless := func(in string) bool { return keepsZones(in) && s.findHarm(s.voters, Exchange{out, in}) == nil }
		for _, wanted := range []func(string) bool{isHarmless, keepsZones} {
			if slices.ContainsFunc(pool, wanted) {
				break
			}
			if c := lists.Find(ranked, func(c standing) bool { return wanted(c.Host) }); c != nil {
				pool = append(pool, c.Host)
			}
		}
	}
	return pool
}

// rankStandbys orders standbys for the places of the leavers. Those of earlier decisions come first, then those that miss the fewest
// limits, then the preferred ones.
func (a *assessment) rankStandbys(standbys, leavers []string, preferred map[string]bool) []standing {
	place, misses := a.vacancyOf(""), map[string]int{}
	for _, host := range lists.Without(standbys, a.unfinishedGoal().Voters) {
		if !slices.ContainsFunc(leavers, func(out string) bool { return a.wasPlanned(out, host) }) {
			missed := func(r fitness.Reading) bool { return recordOf(&r).Windows == 0 || limitsLikelyMissed(&r) > 0 }
			misses[host] = 1 + count(a.evidence(host, place.beside), missed) + a.countLongAbsences(host)
		}
	}
	ranked := each(standbys, func(host string) standing { return a.standingFor(host, place) })
	order := a.newRanking(ranked)
	slices.SortFunc(ranked, func(x, y standing) int {
		return cmp.Or(misses[x.Host]-misses[y.Host], trueFirst(preferred[x.Host], preferred[y.Host]), order.compare(x, y))
	})
	return ranked
}

// pairedStandbys returns the standbys that have a round trip with another one. Only these can be part of a destination with several
// new voters.
func (a *assessment) pairedStandbys() map[string]bool {
	paired := map[string]bool{}
	for pair := range a.standbyPairs {
		paired[pair[0]] = true
	}
	return paired
}

// asVoter returns a standing as a plan shows it: with the memory that the host has to spare while it votes.
func (a *assessment) asVoter(s standing) standing {
	if a.hosts[s.Host] != nil && a.memory(s.Host).Band != fitness.Unknown {
		s.Headroom = a.memoryAsVoter(s.Host) - a.memory(s.Host).Limit.Voter
	}
	return s
}

// wasPlanned reports whether the previous decision planned this swap.
func (a *assessment) wasPlanned(out, in string) bool {
	return a.in.Previous != nil && a.in.Previous.Key == planKey(out, in)
}

// rankCandidates returns the candidates that can take a place, best first, and what the others lack.
func (a *assessment) rankCandidates(place vacancy) (ranked []standing, lacks []Refusal) {
	for _, name := range a.candidates() {
		if standing, refusal := a.judgeCandidate(name, place); refusal == nil {
			ranked = append(ranked, standing)
		} else {
			lacks = append(lacks, *refusal)
		}
	}
	slices.SortFunc(ranked, a.newRanking(ranked).compare)
	return ranked, lacks
}
