package membership

import (
	"cmp"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// This file chooses the destination: the hosts that should vote.
//
// chooseRoute tries every way to replace some voters by as many candidates. A set of voters is possible if
// its swaps have a safe order, and it is a gain or a repair:
//
//   - A gain clearly lowers the expected cost (place_cost.go). With the placement "best", any safe host will do.
//   - A repair replaces unfit voters by fit hosts, and does not raise the expected cost.
//
// Each new voter must be good enough (place_candidate.go), and each swap worthwhile (place_gain.go). Of the possible
// sets, pickBestRoute picks one.

// search is the choice of a destination under one placement.
type search struct {
	*assessment
	best bool
	// begun is the destination of the last swap, if it has not been reached.
	begun       []string
	presentCost WriteCost
	// presentWrites are the write times of each voter's clients with the best leader. They are nil if presentCost is unknown.
	presentWrites []fitness.Figure
	// leavers are the voters that may lose their vote, the first to go first.
	leavers []string
	pool    []string // the candidates that are tried
}

// newEmptySearch returns a search that knows the present cost, but has no hosts to try.
func (a *assessment) newEmptySearch(p Placement) *search {
	cost, leader := a.creditedCost(a.voters)
	s := &search{assessment: a, best: p == PlaceBest, presentCost: cost}
	if leader != "" {
		s.presentWrites = a.creditedDelays().Writes(a.voters, leader, 0)
	}
	return s
}

// newSearch finds the voters that may go and the candidates for their votes.
func (a *assessment) newSearch(p Placement) *search {
	s := a.newEmptySearch(p)
	if g := a.unfinishedGoal(); s.best || !g.Best {
		s.begun = g.Voters
	}
	s.leavers = only(a.voters, func(v string) bool {
		return (len(a.troubles[v]) > 0 || s.mayLeaveForGain(v)) && a.checkMayLoseVote(v) == nil
	})
	s.pool = s.shortlist(s.candidates(), func(in, out string) bool { return s.checkNeedsExceptFitness(in, vacancy{out: out}) == nil })
	slices.SortFunc(s.leavers, s.compareOutgoing)
	return s
}

// mayLeaveForGain reports whether even a fit voter may go: under "best", or to finish the begun destination.
func (s *search) mayLeaveForGain(voter string) bool {
	return !s.isWitness(voter) && (s.best || s.begun != nil && !slices.Contains(s.begun, voter))
}

func (s *search) keepsZoneTolerance(r *route) bool {
	return s.zoneTolerance(r.voters) >= s.zoneTolerance(s.voters)
}

// mayGiveUpZone reports whether a route that gives up a zone is the only repair of its failing voter. That voter
// waits for another repair only if it can begin within a whole window.
func (s *search) mayGiveUpZone(r *route, routes []*route) bool {
	m := r.swaps[0]
	return !slices.ContainsFunc(routes, func(other *route) bool {
		beginsSoon := other.harm == nil && (other.unmetNeed == nil || other.unmetNeed.Code == NotHeld)
		return beginsSoon && s.keepsZoneTolerance(other) && slices.Contains(other.outs, m.Out)
	})
}

// chooseRoute returns the best route under a placement, or nil if the present voters should stay.
func (a *assessment) chooseRoute(p Placement) *route {
	if !a.in.Policy.Distro().MovesVotes {
		return nil
	}
	s := a.newSearch(p)
	var routes []*route
	for n := min(len(s.leavers), len(s.pool)); n > 0 && !s.canStopSearch(routes, n); n-- {
		for _, outs := range subsets(s.leavers, n) {
			for _, ins := range subsets(s.pool, n) {
				if r := s.outlineRoute(outs, ins); s.findSwaps(r) {
					routes = append(routes, r)
				}
			}
		}
	}
	return s.pickBestRoute(routes)
}

// canStopSearch reports whether one of these routes beats every route with at most n swaps.
func (s *search) canStopSearch(routes []*route, n int) bool {
	wins := func(r *route) bool { return s.keepsZoneTolerance(r) && r.isReady() && r.countRepairs() > n }
	return !s.best && s.begun == nil && slices.ContainsFunc(routes, wins)
}

// pickBestRoute returns the best route, or nil if there is none. Earlier criteria outrank later ones.
func (s *search) pickBestRoute(routes []*route) *route {
	all := routes
	routes = only(all, func(r *route) bool { return s.keepsZoneTolerance(r) || s.mayGiveUpZone(r, all) })
	if len(routes) == 0 {
		return nil
	}
	keep := func(wanted func(*route) bool) {
		if slices.ContainsFunc(routes, wanted) {
			routes = only(routes, wanted)
		}
	}
	keep(func(r *route) bool { return r.harm == nil })
	keep(func(r *route) bool { return r.unmetNeed == nil })
	routes = s.withWorstCrasherFirst(withoutAvoidableHarm(routes))
	keep(func(r *route) bool { return slices.Equal(r.voters, s.begun) && !s.keepsWorseVoter(r) })
	routes = s.withoutAvoidableConcerns(routes)
	if s.best { // costs within a fifth count as equal, so that noise adds no swap to a route
		top := slices.MaxFunc(routes, func(x, y *route) int { return cmp.Compare(x.saving(), y.saving()) })
		keep(func(r *route) bool { return top.saving()-r.saving() <= max(noise, (top.cost.mean()-top.fixedAfter)/5) })
		keep(s.keepsZoneTolerance)
	}
	byMerit := func(x, y *route) int {
		return cmp.Or(y.countRepairs()-x.countRepairs(), len(y.core)-len(x.core), len(x.swaps)-len(y.swaps))
	}
	first := slices.MinFunc(routes, byMerit)
	keep(func(r *route) bool { return byMerit(r, first) == 0 })
	equals := slices.Clone(routes)
	keep(func(r *route) bool {
		return !slices.ContainsFunc(equals, func(o *route) bool { return s.replacesSlowerVoters(o, r) })
	})
	for i := range first.swaps {
		swaps := each(routes, func(r *route) routeSwap { return r.swaps[i] })
		order := s.swapOrder(swaps)
		best := slices.MinFunc(swaps, order)
		keep(func(r *route) bool { return order(r.swaps[i], best) == 0 })
	}
	return routes[0]
}

// withoutAvoidableConcerns leaves out a route if another has fewer candidates that come last, repairs as much, and is as
// good for the zones.
func (s *search) withoutAvoidableConcerns(routes []*route) []*route {
	all := slices.Clone(routes)
	return only(routes, func(r *route) bool {
		doubtful := count(r.ins, s.isDoubtful)
		isSounder := func(o *route) bool {
			if o.countRepairs() < r.countRepairs() || count(o.ins, s.isDoubtful) >= doubtful {
				return false
			}
			return s.keepsZoneTolerance(o) || !s.keepsZoneTolerance(r)
		}
		return doubtful == 0 || !slices.ContainsFunc(all, isSounder)
	})
}

// replacesSlowerVoters reports whether a route makes clearly better use of the same candidates than another. If there
// are too few for all unfit voters, those that stay remain slow for their own clients.
func (s *search) replacesSlowerVoters(r, than *route) bool {
	return r.windows >= fitness.FewWindows && isMuchFaster(r.cost.mean(), than.cost.mean()) && slices.Equal(r.ins, than.ins) &&
		sum(r.outs, s.riskCost) >= sum(than.outs, s.riskCost) && s.zoneTolerance(r.voters) >= s.zoneTolerance(than.voters)
}

// outlineRoute returns the route on which the ins replace the outs, with its price but without its swaps.
//
// A slow voter that stays, such as a pinned one, is not part of the core: no candidate is fast to it.
// But the voters that are slow to a quorum must be a minority, or the set is no destination.
func (s *search) outlineRoute(outs, ins []string) *route {
	staying := lists.Without(s.voters, outs)
	r := &route{outs: outs, ins: ins, voters: slices.Sorted(slices.Values(slices.Concat(staying, ins)))}
	n := len(r.voters)
	distant := only(staying, func(v string) bool {
		return count(r.voters, func(h string) bool { return h != v && limitsLikelyMissed(s.pairReading(h, v)) > 0 }) >= Quorum(n)
	})
	if len(distant) > Tolerance(n, n) {
		distant = nil
	}
	r.finalVoters, r.core, r.price = r.voters, lists.Without(r.voters, slices.Concat(distant, s.knownSlowVoters())), s.priceRoute(r)
	savesEnough := r.isClearGain()
	if len(lists.Without(ins, s.begun)) == 0 && len(lists.Without(outs, s.begun)) == len(outs) {
		// A destination that was begun is finished as long as it saves anything.
		r.finalVoters, savesEnough = s.begun, savesEnough || isSlower(r.before, r.afterWithMargin())
	}
	r.isGain = savesEnough && r.windows >= fitness.FewWindows && every(outs, s.mayLeaveForGain)
	return r
}

// findSwaps gives a route its swaps, and reports whether all are worthwhile and have a safe order.
func (s *search) findSwaps(r *route) bool {
	if !r.isGain && !every(r.outs, func(out string) bool { return len(s.troubles[out]) > 0 }) {
		return false
	}
	var swaps []routeSwap
	for _, in := range r.ins {
		worthwhile, _ := s.findWorthwhileSwaps(r, in)
		if worthwhile == nil {
			return false
		}
		swaps = append(swaps, worthwhile...)
	}
	order := s.swapOrder(swaps)
	slices.SortFunc(swaps, func(x, y routeSwap) int {
		return cmp.Or(trueFirst(!s.isHarmfulNow(x), !s.isHarmfulNow(y)), order(x, y))
	})
	if r.swaps = s.findSafeOrder(r, s.voters, swaps, map[string]bool{}); r.swaps != nil {
		r.unmetNeed = s.checkNeeds(r.swaps[0].In, r.swaps[0].place, planning)
		s.weighHarm(r)
	} else if s.ruledOutByZones == nil && !s.keepsZoneTolerance(r) {
		s.ruledOutByZones = r.voters
	}
	return r.swaps != nil
}

// findWorthwhileSwaps returns the worthwhile swaps in which a candidate replaces one of the route's outs. If
// there is none, it says why.
func (s *search) findWorthwhileSwaps(r *route, in string) (worthwhile []routeSwap, refusal *Refusal) {
	swaps, refusal := s.findPossibleSwaps(r, in)
	for _, m := range swaps {
		if refusal = s.checkSwapWorthwhile(r, m); refusal == nil {
			worthwhile = append(worthwhile, m)
		}
	}
	return worthwhile, refusal
}

// findPossibleSwaps returns a swap for each of the route's outs, or says why the candidate is not good enough for the route.
func (s *search) findPossibleSwaps(r *route, in string) ([]routeSwap, *Refusal) {
	place := vacancy{staying: lists.Without(r.voters, []string{in}), beside: lists.Without(r.core, []string{in})}
	if s.best && r.isGain {
		place.tolerated = slices.Clone(latencySignals)
	}
	if refusal := s.checkCandidate(r, in, place); refusal != nil {
		return nil, refusal
	}
	standing := s.standingFor(in, place)
	if spare := s.memoryAsVoter(in) - s.memory(in).Limit.Voter; spare < 0 { // checkCandidate has found it safe
		place.tolerated, standing.Headroom = append(place.tolerated, fitness.Memory), spare
	}
	return each(r.outs, func(out string) routeSwap {
		place.out = out
		cured := lists.Find(s.troubles[out], func(t fitness.Reading) bool { return s.wouldCure(&t, in, place.beside) })
		return routeSwap{Exchange{out, in}, place, standing, cured}
	}), nil
}

// findSafeOrder returns swaps that lead from the given voters to the route's, or nil if there is no safe order.
// Each set on the way must survive the loss of as many zones as the one before. Exception: a single
// swap that replaces a failing voter (see mayGiveUpZone). Its plan warns. No set on the way may slow the quorum
// beyond the limit. The route's price judges the last set.
func (s *search) findSafeOrder(r *route, from []string, swaps []routeSwap, tried map[string]bool) []routeSwap {
	for _, m := range swaps {
		next := m.applyTo(from)
		key, first, last := strings.Join(next, " "), slices.Equal(from, s.voters), slices.Equal(next, r.voters)
		safe := s.zoneTolerance(next) >= s.zoneTolerance(from) || first && last && s.replacesFailingVoter(m)
		if tried[key] || !safe || first && !r.isGain && !m.endsLastingTrouble() {
			continue
		}
		if !last && s.slowsQuorum(from, next) {
			continue
		}
		if tried[key] = true; last {
			return []routeSwap{m}
		}
		others := only(swaps, func(o routeSwap) bool { return o.Out != m.Out && o.In != m.In })
		if rest := s.findSafeOrder(r, next, others, tried); rest != nil {
			return append([]routeSwap{m}, rest...)
		}
	}
	return nil
}

// swapOrder returns a function that orders these swaps by their voters, then by their candidates. The candidate of the
// previous plan comes first until another is clearly nearer, so that changing figures do not change the decision.
func (s *search) swapOrder(swaps []routeSwap) func(x, y routeSwap) int {
	order := s.newRanking(each(swaps, func(m routeSwap) standing { return m.standing }))
	stays := func(m routeSwap) bool {
		return s.wasPlanned(m.Out, m.In) &&
			!slices.ContainsFunc(swaps, func(o routeSwap) bool { return o.Out == m.Out && o.standing.isClearlyNearer(m.standing) })
	}
	return func(x, y routeSwap) int {
		return cmp.Or(
			cmp.Compare(slices.Index(s.leavers, x.Out), slices.Index(s.leavers, y.Out)),
			trueFirst(stays(x), stays(y)),
			order.compare(x.standing, y.standing))
	}
}

// compareOutgoing orders the voters that may lose their vote, the first to go first.
func (s *search) compareOutgoing(x, y string) int {
	toBlame := func(v string) bool { return s.blameOf(v).By != "order" }
	planned := func(v string) bool {
		return slices.ContainsFunc(s.pool, func(in string) bool { return s.wasPlanned(v, in) })
	}
	costWithout := func(v string, voters []string) fitness.Figure {
		rest := lists.Without(voters, []string{v})
		return s.writeCost(rest, rest).mean() + sum(rest, s.riskCost)
	}
	withoutX, withoutY := costWithout(x, s.voters), costWithout(y, s.voters)
	return cmp.Or(
		trueFirst(s.mayFail(x), s.mayFail(y)),
		cmp.Compare(s.countUnfitCrashes(y), s.countUnfitCrashes(x)),
		trueFirst(toBlame(x), toBlame(y)),
		s.worstFirst(x, y),
		cmp.Compare(s.blameOf(y).Clears, s.blameOf(x).Clears),
		trueFirst(planned(x), planned(y)),                                   // so that changing figures do not change the plan
		trueFirst(x == s.leader && toBlame(x), y == s.leader && toBlame(y)), // every write waits for it
		trueFirst(isSlower(withoutY, withoutX), isSlower(withoutX, withoutY)),
		trueFirst(x != s.leader, y != s.leader), // so that the leader moves once
		cmp.Compare(costWithout(x, s.soundVoters), costWithout(y, s.soundVoters)),
		cmp.Compare(x, y))
}

// unfinishedGoal returns the goal of the controller's last swap if it has not been reached, or the zero value.
// A goal ends after a day, and when somebody else changes the voters.
func (a *assessment) unfinishedGoal() Goal {
	for _, op := range slices.Backward(a.history) {
		if op.Outcome != Completed || op.Change().Regrades() {
			continue
		}
		g := op.goal()
		if g.Voters == nil || op.By != ByController || slices.Equal(g.Voters, a.voters) ||
			a.in.Now.Sub(op.Ended) > futileTime || !slices.Equal(op.MembersAfter, a.in.View.memberIDs()) {
			break
		}
		return g
	}
	return Goal{}
}
