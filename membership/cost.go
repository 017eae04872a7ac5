package membership

import (
	"slices"

	"suffrage/fitness"
)

// This file computes the expected cost of a set of voters: the mean time of a write, in seconds. It
// includes the writes after a failure, and the time for which voters are away.

// failureShare is the share of the time in which as many voters are taken to be down as may fail.
const failureShare = 0.05

// mean is the time of a write over good and bad times.
func (c WriteCost) mean() fitness.Figure { return c.Write + failureShare*(c.Degraded-c.Write) }

// cost is what writes take with these voters and the best of the given leaders. It is the zero value
// if a part is unknown.
func (a *assessment) cost(voters, leaders []string) WriteCost {
	fsync := func(v string) fitness.Figure { return a.estimate(v, "").time }
	trip := func(x, y string) fitness.Figure { return a.estimate(x, y).time }
	c := WriteCost{fitness.Inf, fitness.Inf}
	for _, leader := range leaders {
		if len(leaders) == 1 || !a.isWitness(leader) {
			c.Write = min(c.Write, fitness.MeanWrite(voters, leader, 0, fsync, trip))
			c.Degraded = min(c.Degraded, fitness.MeanWrite(voters, leader, Tolerance(len(voters), len(voters)), fsync, trip))
		}
	}
	if c.Degraded == fitness.Inf {
		return WriteCost{}
	}
	return c
}

// estimate is how long a round trip or an fsync will take, and how many recorded windows say so.
type estimate struct {
	time    fitness.Figure
	windows int
}

// estimate predicts the round trip between a host and a peer, or the host's fsync if the peer is "".
func (a *assessment) estimate(host, peer string) estimate {
	if e, known := a.estimates[[2]string{host, peer}]; known {
		return e
	}
	r := a.reading(host, fitness.WALFsync)
	if peer != "" {
		if r = a.pairReading(host, peer); recordOf(r).Windows == 0 { // the peer remembers a host that is away
			r = a.pairReading(peer, host)
		}
	}
	e := estimate{expected(r), recordOf(r).Windows}
	switch {
	case peer == "" && e.windows == 0 && !a.hosts[host].Reachable: // its disk gets the benefit of the doubt
		e.time = 0
	case isOverFor(r, 0) && r.P50 < fitness.Inf && (!a.isVoter(host) || peer != "" && !a.isVoter(peer)): // a standby's new trouble counts at once
		e.time = max(e.time, r.P50)
	}
	a.estimates[[2]string{host, peer}] = e
	return e
}

// localTrip is the longest mean round trip of a wired local network, in seconds, also on busy hosts.
const localTrip = 0.005

// doubt is what a candidate's link may add to the expected cost at other hours, until its record spans a day.
// The mean round trip of one measured Wi-Fi changes up to eightfold within a day. A link is taken to become four
// times as slow, and to delay half of all writes. Only the fastest link counts, because the peer may be the slow
// end of another.
func (s *search) doubt(candidate string) fitness.Figure {
	fastest := estimate{time: fitness.Inf}
	for _, peer := range slices.Concat(s.voters, s.pool) {
		if e := s.estimate(candidate, peer); peer != candidate && e.time < fastest.time {
			fastest = e
		}
	}
	if fastest.windows >= fitness.DayWindows {
		return 0
	}
	return 2 * max(0, fastest.time-localTrip)
}

// timeAway is what a host's absences add to the expected cost: while it is away, a write counts as a second.
func (a *assessment) timeAway(host string) fitness.Figure {
	return min(1, fitness.Figure(sum(a.absences(host), length))/fitness.Figure(fitness.RecordSize*a.in.Policy.Window()))
}

// risk is the timeAway of a voter that is unfit for its absences. A voter whose etcd may stop counts as
// always away. Single absences cost nothing, or each reboot would move a vote.
func (a *assessment) risk(voter string) (cost fitness.Figure) {
	for _, t := range a.troubles[voter] {
		switch {
		case !t.Whole() || !a.endangers(&t):
		case t.Signal == fitness.Stability && t.DecidedBy == fitness.ByRecord:
			cost = a.timeAway(voter)
		default:
			return 1
		}
	}
	return cost
}

// price compares the expected cost of the present voters with that of a route's.
type price struct {
	cost WriteCost // with the route's voters
	// The time away of the voters that stay is the same before and after, so it is left out.
	before, after fitness.Figure
	doubt         fitness.Figure // about the new voters' links
	// windows is the length of the shortest record behind these figures. It is 0 if writes are unknown.
	windows int
}

func (p price) doubted() fitness.Figure { return p.after + p.doubt }
func (p price) saving() fitness.Figure  { return p.before - p.doubted() }

// pays reports whether the saving is worth a swap by itself. Records of a day need a smaller margin.
func (p price) pays() bool {
	lasting := p.windows >= fitness.DayWindows && 1.5*p.doubted() <= p.before && p.saving() >= 2*noise
	return lasting || clearlyBetter(p.doubted(), p.before)
}

// appraise returns the price of a route.
func (s *search) appraise(r *route) price {
	p := price{cost: s.cost(r.voters, r.voters)}
	if s.present != (WriteCost{}) && p.cost != (WriteCost{}) {
		p.before, p.after, p.doubt, p.windows = s.present.mean(), p.cost.mean(), sum(r.ins, s.doubt), fitness.RecordSize
		for _, link := range slices.Concat(subsets(s.voters, 2), subsets(r.voters, 2)) {
			p.windows = min(p.windows, s.estimate(link[0], link[1]).windows)
		}
	}
	if risk := sum(r.outs, s.risk); risk > 0 {
		p.before, p.after = p.before+risk, p.after+sum(r.ins, s.timeAway)
	}
	return p
}
