package membership

import (
	"slices"

	"suffrage/fitness"
)

// This file computes the expected cost of a set of voters: the mean time of a write, in seconds. It
// includes the writes after a failure, and the time for which voters are away.

// expectedDelays are the parts of a write by the records.
func (a *assessment) expectedDelays() fitness.Delays {
	return fitness.Delays{Fsync: a.expectedFsync, Trip: a.expectedTrip, Stall: a.expectedStall}
}

// creditedDelays are the parts of a write by which voters are chosen.
func (a *assessment) creditedDelays() fitness.Delays {
	return fitness.Delays{Fsync: a.creditedFsync, Trip: a.expectedTrip, Stall: a.creditedStall}
}

// writeCost returns how long writes take with these voters and the best of the given leaders. It returns the
// zero value if a needed measurement is missing.
func (a *assessment) writeCost(voters, leaders []string) WriteCost {
	c, _ := a.writeCostAndLeader(voters, leaders)
	return c
}

// describeWriteCost is writeCost with the slow server, which only views need.
func (a *assessment) describeWriteCost(voters, leaders []string) WriteCost {
	c, leader := a.writeCostAndLeader(voters, leaders)
	if leader != "" {
		delays := a.expectedDelays()
		c.Slowest = a.findSlowServer(voters, delays.Writes(voters, leader, 0), delays.Write(voters, leader, 0))
	}
	return c
}

func (a *assessment) writeCostAndLeader(voters, leaders []string) (WriteCost, string) {
	return a.writeCostWith(a.expectedDelays(), voters, leaders)
}

// creditedCost returns the cost by which voters are chosen, and their best leader. Views show the measured one.
func (a *assessment) creditedCost(voters []string) (WriteCost, string) {
	return a.writeCostWith(a.creditedDelays(), voters, voters)
}

func (a *assessment) writeCostWith(delays fitness.Delays, voters, leaders []string) (c WriteCost, best string) {
	c = WriteCost{Write: fitness.Inf, Degraded: fitness.Inf}
	for _, leader := range leaders {
		if len(leaders) > 1 && a.isWitness(leader) {
			continue
		}
		if took := delays.MeanWrite(voters, leader, 0); took < c.Write {
			c.Write, best = took, leader
		}
		c.Degraded = min(c.Degraded, delays.MeanWrite(voters, leader, Tolerance(len(voters), len(voters))))
	}
	if c.Degraded == fitness.Inf {
		return WriteCost{}, ""
	}
	return c, best
}

// newLinkMargin returns what a candidate's link may add to the expected cost at other hours, until its record
// spans a day. The mean round trip of one measured Wi-Fi changes up to eightfold within a day. A link is taken
// to become four times as slow, and to delay half of all writes. Only the fastest link counts, because the peer
// may be the slow end of another.
func (s *search) newLinkMargin(candidate string) fitness.Figure {
	fastest := estimate{time: fitness.Inf}
	for _, peer := range slices.Concat(s.voters, s.pool) {
		if e := s.estimateTime(candidate, peer); peer != candidate && e.time < fastest.time {
			fastest = e
		}
	}
	if fastest.windows >= fitness.DayWindows {
		return 0
	}
	return 2 * max(0, fastest.time-localTrip)
}

// absenceCost returns what a host's absences add to the expected cost. A write during one counts as 1 s.
func (a *assessment) absenceCost(host string) fitness.Figure {
	return min(1, fitness.Figure(sum(a.ownAbsences(host), absenceLength))/fitness.Figure(fitness.RecordSize*a.in.Policy.Window()))
}

// riskCost returns the absenceCost of a voter that is unfit for its absences. A voter whose etcd may stop
// counts as always away. Single absences cost nothing, or each reboot would move a vote.
func (a *assessment) riskCost(voter string) (cost fitness.Figure) {
	for _, t := range a.troubles[voter] {
		switch {
		case !t.Whole() || !a.isDangerous(&t):
		case t.Signal == fitness.Stability && t.DecidedBy == fitness.ByRecord:
			cost = a.absenceCost(voter)
		default:
			return 1
		}
	}
	return cost
}

// fixedCost returns what slow voters that stay add to the expected cost, before and after a route. That is their own
// clients' time, and the wait for them after a failure.
//
// If their clients get slower, that counts against the route. If they get faster, only the total shows it: the noise of a
// slow link would otherwise look like a gain between equal hosts.
func (s *search) fixedCost(voters []string, leader string, cost WriteCost) (before, after fitness.Figure) {
	writes := s.creditedDelays().Writes(voters, leader, 0)
	median := slices.Sorted(slices.Values(writes))[(len(writes)-1)/2]
	share := (1 - failureShare) / fitness.Figure(len(voters))
	for i, v := range voters {
		if at, stays := s.voterIndex[v]; stays && ClearlyFaster(writes[i], median) {
			before += share * s.presentWrites[at]
			after += share * min(s.presentWrites[at], writes[i])
		}
	}
	if before == 0 {
		return 0, 0
	}

	degraded := s.presentCost.Degraded
	return before + failureShare*degraded, after + failureShare*min(degraded, cost.Degraded)
}

// priceRoute returns the expected cost before and after a route.
func (s *search) priceRoute(r *route) price {
	cost, leader := s.creditedCost(r.voters)
	p := price{cost: cost}
	if s.presentCost != (WriteCost{}) && p.cost != (WriteCost{}) {
		p.before, p.after, p.margin, p.windows = s.presentCost.mean(), p.cost.mean(), sum(r.ins, s.newLinkMargin), fitness.RecordSize
		if sum(r.outs, s.creditedStall) > sum(r.ins, s.creditedStall) {
			p.margin += sum(r.ins, s.pastStall)
		}
		for _, link := range slices.Concat(subsets(s.voters, 2), subsets(r.voters, 2)) {
			p.windows = min(p.windows, s.estimateTime(link[0], link[1]).windows)
		}
		if p.before-p.after > noise {
			p.fixedBefore, p.fixedAfter = s.fixedCost(r.voters, leader, cost)
		}
	}
	if risk := sum(r.outs, s.riskCost); risk > 0 {
		p.before, p.after = p.before+risk, p.after+sum(r.ins, s.absenceCost)
	}
	return p
}

// findSlowServer returns the slowest of these voters by their clients' write times, if it is much slower than the
// median. It leaves out a voter that does not answer or has no API server, because that one has no clients.
func (a *assessment) findSlowServer(voters []string, writes []fitness.Figure, median fitness.Figure) (slowest SlowServer) {
	for i, v := range voters {
		if took := writes[i]; took > slowest.Write && took < fitness.Inf && ClearlyFaster(took, median) &&
			(!a.isVoter(v) || a.in.View.voterAnswers(v) && a.hosts[v].Grade() != fitness.EtcdOnly) {
			slowest = SlowServer{v, took}
		}
	}
	return slowest
}
