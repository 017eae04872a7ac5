package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// assessment is an index of the Inputs: who votes, and which readings belong to whom. It is built once for each
// decision, and the rest of the decision only looks things up.
type assessment struct {
	in          Inputs
	names       []string // of all hosts, sorted
	hosts       map[string]*Host
	voters      []string          // hosts that vote, sorted; guardHosts refuses for members without a host
	soundVoters []string          // the voters except the witnesses, the silent ones, and those certainly to blame now
	voterIndex  map[string]int    // voter host → index in voters
	memberID    map[string]string // voter host → member ID
	listed      map[string]bool   // hosts that have a member of any kind
	leader      string            // host that leads
	// excused are the hosts that may be slow or silent: see isExcused.
	excused []string

	largestDB int64 // the largest one among the voters, in bytes
	scratch   []fitness.Reading

	history []Operation       // those that have ended, oldest first
	outages []fitness.Absence // of the whole fleet
	// powerCuts are the restarts that all voters or all candidates share, oldest first.
	powerCuts []fitness.Absence
	// shortfalls are the readings of the voters whose memory is below the limit, but safe: see acceptShortfalls.
	shortfalls []fitness.Reading
	setbacks   []setback // the newest first

	// unfinished is the replacement of a silent voter whose vote no host has yet, or nil.
	unfinished *replacement

	// findDestination sets these.
	troubles        map[string][]fitness.Reading // voter → the readings that make it unfit, the worst first
	shared          []fitness.Signal             // see findSharedSignals
	route           *route                       // nil if the voters should stay
	routeWithBest   *route                       // that of the decision's WithBest; describeDestinations sets it
	ruledOutByZones []string                     // better voters that only the zones rule out
	// core is that of the destination, if several voters have to go. Its hosts and the standbys are
	// judged against it.
	core []string

	// searchedBest is a cache for bestRoute. It is filled if hasSearchedBest is set.
	searchedBest    *route
	hasSearchedBest bool

	estimates map[[2]string]estimate // a cache: hundreds of routes share a few links

	hostReadings map[string]*readings
	standbyPairs map[[2]string]*fitness.Reading // round trips between two hosts without a vote
	clocksDiffer map[[2]string]bool             // pairs of hosts, in both orders
	blame        fitness.Blame                  // for what has been slow for a whole window; only this leads to a change
	blameNow     fitness.Blame                  // for what is slow at the moment
	blameRecent  fitness.Blame                  // for what was slow within the window: candidates are judged by it
}

// readings are those of one host: its own, in the order of fitness.HostSignals, and its round
// trips with each voter. A missing one is nil.
type readings struct {
	own   [len(fitness.HostSignals)]*fitness.Reading
	pings [fitness.MaxVoters]pairReadings
	// warnings are the readings past their limits by which hosts are ranked.
	warnings []*fitness.Reading
	// concerns are a cache for concernsAbout. It is filled if hasConcerns is set.
	concerns    concerns
	hasConcerns bool
	// expectedStall and creditedStall are set by estimateStalls.
	expectedStall, creditedStall fitness.Figure
}

// pairReadings are the two readings of the pair of a host and a voter: the host's, and the voter's.
type pairReadings struct{ out, back *fitness.Reading }

// cutDirection returns the reading of the direction in which the newest pings were lost, or nil.
func (b pairReadings) cutDirection() *fitness.Reading {
	for _, r := range []*fitness.Reading{b.out, b.back} {
		if isCutOff(r) {
			return r
		}
	}
	return nil
}

// worstFigure returns the higher figure of the two directions.
func (b pairReadings) worstFigure() (f fitness.Figure) {
	for _, r := range []*fitness.Reading{b.out, b.back} {
		if r != nil {
			f = max(f, r.Figure)
		}
	}
	return f
}

// assess indexes the inputs by host, and finds out which voters are to blame for slow links.
func assess(in Inputs) *assessment {
	n := len(in.View.Hosts)
	a := &assessment{in: in, names: make([]string, 0, n), hosts: make(map[string]*Host, n),
		voterIndex: map[string]int{}, memberID: map[string]string{}, listed: map[string]bool{}, clocksDiffer: map[[2]string]bool{},
		standbyPairs: map[[2]string]*fitness.Reading{}, hostReadings: make(map[string]*readings, n), estimates: map[[2]string]estimate{}}
	all := make([]readings, n)
	for i := range in.View.Hosts {
		h := &in.View.Hosts[i]
		a.hosts[h.Name], a.hostReadings[h.Name] = h, &all[i]
		a.names = append(a.names, h.Name)
	}
	slices.Sort(a.names)
	leader := in.View.Leader()
	for _, m := range in.View.Voters() {
		a.largestDB = max(a.largestDB, m.DBSize)
		if m.ID == leader {
			a.leader = m.Host
		}
		if _, known := a.hosts[m.Host]; known && a.memberID[m.Host] == "" {
			a.voters = append(a.voters, m.Host)
			a.memberID[m.Host] = m.ID
		}
	}
	slices.Sort(a.voters)
	a.voters = a.voters[:min(len(a.voters), fitness.MaxVoters)] // more are refused by guardCount
	for i, v := range a.voters {
		a.voterIndex[v] = i
	}
	for _, m := range in.View.Members {
		a.listed[m.Host] = true
	}
	for i := range in.Readings {
		a.indexReading(applyRecord(&in.Readings[i], in.Policy))
	}
	a.history = slices.SortedFunc(slices.Values(in.Operations), func(x, y Operation) int {
		return cmp.Or(x.Ended.Compare(y.Ended), cmp.Compare(x.ID, y.ID))
	})
	a.unfinished = in.findUnfinishedReplacement()
	a.outages, a.powerCuts = a.findOutages(), a.findPowerCuts()
	for i := range in.View.Hosts {
		if r := a.judgeAbsences(&in.View.Hosts[i]); r != nil {
			all[i].own[slices.Index(fitness.HostSignals[:], fitness.Stability)] = r
		}
	}
	a.estimateStalls()
	a.acceptShortfalls()
	a.acceptStandbys()
	a.setbacks = a.findSetbacks()
	a.excused = a.findExcused()
	a.blame, a.blameNow = a.findBlame(fitness.Whole), a.findBlame(0)
	a.blameRecent = fitness.Find(fitness.Fleet{Voters: lists.Without(a.voters, a.excused), Slow: a.isUnsteady, Fast: a.isFast})
	a.blame.Suspects = correctSuspects(a.blame.Suspects, a.blameNow.Suspects)
	a.soundVoters = only(lists.Without(a.voters, slices.Concat(a.blameNow.Certain, a.excused)), func(v string) bool {
		return a.hosts[v].Reachable
	})
	return a
}

// indexReading stores a reading under its host, or under its pair of hosts.
func (a *assessment) indexReading(r *fitness.Reading) {
	if r.Band == fitness.Over && r.Signal.Spec().Ranks {
		h := a.readingsOf(r.Host)
		h.warnings = append(h.warnings, r)
	}
	if r.Signal == fitness.RTT {
		i, toVoter := a.voterIndex[r.Peer]
		if toVoter {
			storeOnce(&a.readingsOf(r.Host).pings[i].out, r)
		}
		if i, ok := a.voterIndex[r.Host]; ok {
			storeOnce(&a.readingsOf(r.Peer).pings[i].back, r)
		} else if !toVoter {
			pair := [2]string{r.Host, r.Peer}
			kept := a.standbyPairs[pair]
			storeOnce(&kept, r)
			a.standbyPairs[pair] = kept
		}
	} else if i := slices.Index(fitness.HostSignals[:], r.Signal); i >= 0 {
		storeOnce(&a.readingsOf(r.Host).own[i], r)
	} else if r.Band == fitness.Over && r.Signal == fitness.Clock {
		a.clocksDiffer[[2]string{r.Host, r.Peer}], a.clocksDiffer[[2]string{r.Peer, r.Host}] = true, true
	}
}

// storeOnce stores a reading in its slot. If the inputs have a reading twice, it counts as unknown: their order
// must not choose between the two.
func storeOnce(slot **fitness.Reading, r *fitness.Reading) {
	if *slot != nil {
		r = &fitness.Reading{Signal: r.Signal, Host: r.Host, Peer: r.Peer, Limit: r.Limit, Note: "the inputs have it twice"}
	}
	*slot = r
}

// readingsOf returns the readings of a host. For a host that is not in the view they are empty, and nobody
// keeps them.
func (a *assessment) readingsOf(host string) *readings {
	if r := a.hostReadings[host]; r != nil {
		return r
	}
	return &readings{}
}

func (a *assessment) isVoter(host string) bool { return slices.Contains(a.voters, host) }

// isVoterSilent reports whether a voter's etcd or its agent does not answer.
func (a *assessment) isVoterSilent(host string) bool {
	return !a.hosts[host].Reachable || !a.in.View.voterAnswers(host)
}

// roundTrips returns the readings of both directions between two hosts.
func (a *assessment) roundTrips(host, peer string) pairReadings {
	if i, votes := a.voterIndex[peer]; votes {
		return a.readingsOf(host).pings[i]
	}
	if i, votes := a.voterIndex[host]; votes {
		b := a.readingsOf(peer).pings[i]
		return pairReadings{b.back, b.out}
	}
	return pairReadings{a.standbyPairs[[2]string{host, peer}], a.standbyPairs[[2]string{peer, host}]}
}

// hasRoundTrip reports whether a host has a reading of its round trip to another.
func (a *assessment) hasRoundTrip(host, peer string) bool { return a.roundTrips(host, peer).out != nil }

// findBlame finds who is to blame for what has been over its limit for that many evaluations.
func (a *assessment) findBlame(evaluations int) fitness.Blame {
	own := map[string]bool{}
	for _, v := range a.voters {
		own[v] = slices.ContainsFunc(a.readingsOf(v).own[:], func(r *fitness.Reading) bool {
			return isOverFor(r, evaluations) && !(a.isExcused(v) && r.Signal.Spec().Slows())
		})
	}
	others := slices.DeleteFunc(slices.Clone(a.names), func(h string) bool { return a.isVoter(h) || a.isExcused(h) })
	return fitness.Find(fitness.Fleet{Voters: a.voters, Others: others, Own: own,
		Slow: func(x, y string) bool { return a.isSlow(x, y, evaluations) && !a.isExcused(x) && !a.isExcused(y) }, Fast: a.isFast})
}

// correctSuspects corrects the suspects of a whole window by what is slow now. The pairs of one slow
// voter do not complete their window at the same sample. For a moment only one pair counts, and
// nothing tells which of its ends is slow. The voter's other pairs, which have been slow for
// nearly as long, do tell.
func correctSuspects(whole, now []fitness.Suspect) []fitness.Suspect {
	var out []fitness.Suspect
	for _, s := range whole {
		i := slices.IndexFunc(now, func(n fitness.Suspect) bool { return n.Host == s.Host })
		switch {
		case i >= 0 && s.By == "order" && now[i].By != "own":
			s.By = now[i].By
		case i < 0 && s.By != "own":
			continue
		}
		out = append(out, s)
	}
	return out
}

// blameOf returns the evidence that a voter is to blame. Its By is "order" if there is none.
func (a *assessment) blameOf(voter string) fitness.Suspect {
	suspect := lists.Find(a.blame.Suspects, func(s fitness.Suspect) bool { return s.Host == voter })
	return *cmp.Or(suspect, &fitness.Suspect{Host: voter, By: "order"})
}

// countSlowPairs counts the slow pairs of a voter, whether it is to blame for them or not.
func (a *assessment) countSlowPairs(host string) int {
	return count(a.blame.Pairs, func(p fitness.Pair) bool { return p.A == host || p.B == host })
}

// isSlow reports whether a host's pair with a voter has been over the voters' limit, in either
// direction, for that many evaluations.
func (a *assessment) isSlow(host, voter string, evaluations int) bool {
	b := a.roundTrips(host, voter)
	return isOverFor(b.out, evaluations) || isOverFor(b.back, evaluations)
}

// isUnsteady reports whether a pair is measured, but has not been fast for a whole window.
func (a *assessment) isUnsteady(host, voter string) bool {
	b := a.roundTrips(host, voter)
	wavers := func(r *fitness.Reading) bool {
		return r != nil && r.Band != fitness.Unknown && (r.Band != fitness.Under || !r.Whole())
	}
	return wavers(b.out) || wavers(b.back)
}

// isFast reports whether a host's pair with a voter is measured and not slow.
func (a *assessment) isFast(host, voter string) bool {
	b := a.roundTrips(host, voter)
	known := func(r *fitness.Reading) bool { return r != nil && r.Band != fitness.Unknown }
	return (known(b.out) || known(b.back)) && !a.isSlow(host, voter, 0)
}

// isOverFor reports whether a reading has been over its limit for at least that many evaluations.
func isOverFor(r *fitness.Reading, evaluations int) bool {
	return r != nil && r.Band == fitness.Over && r.Held >= evaluations
}

// worstRoundTrip returns the worst p99 round trip among the voters. It is nil unless every pair has a
// full window.
func (a *assessment) worstRoundTrip() *fitness.Figure {
	var worst *fitness.Figure
	for i, x := range a.voters {
		for _, y := range a.voters[i+1:] {
			b := a.roundTrips(x, y)
			if b.out == nil || b.back == nil || b.out.Band == fitness.Unknown || b.back.Band == fitness.Unknown {
				return nil
			}
			if w := b.worstFigure(); worst == nil || w > *worst {
				worst = &w
			}
		}
	}
	return worst
}
