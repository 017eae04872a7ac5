package membership

import (
	"cmp"
	"slices"
	"strings"

	"suffrage/fitness"
)

// This file chooses the destination: the hosts that should vote.
//
// choose tries every way to replace some voters by as many candidates. A set of voters is possible if
// its swaps have a safe order, and it is a gain or a repair:
//
//   - A gain clearly lowers the expected cost (cost.go). With the placement "best", any safe host will do.
//   - A repair replaces unfit voters by fit hosts, and does not raise the expected cost.
//
// Each new voter must be good enough (candidate.go), and each swap must pay (gain.go). Of the possible
// sets, prefer picks one.

// route is a destination and the swaps that lead to it.
type route struct {
	outs, ins []string // the voters that go, and the hosts that get their votes
	voters    []string // sorted
	// leadsTo are the voters, or the begun destination if the route is a part of the way there. Otherwise
	// one bad window of a later candidate would end that way.
	leadsTo []string
	// core are the voters of the destination against which round trips are judged.
	core []string
	price
	// gains: the route is a gain. Otherwise each of its swaps has to be a repair.
	gains bool
	moves []move
	// waits is what the first swap's candidate still lacks, or nil.
	waits *Refusal
}

// repairs counts the swaps that end a voter's trouble.
func (r *route) repairs() int { return count(r.moves, func(m move) bool { return m.cured != nil }) }

// move is one swap of a route.
type move struct {
	Exchange
	place    vacancy
	standing fitness.Standing
	// cured is the trouble of Out that In does not have, or nil.
	cured *fitness.Reading
}

// forLimits reports whether the swap ends trouble that has lasted for a whole window.
func (m move) forLimits() bool { return isOverFor(m.cured, fitness.Whole) }

// search is the choice of a destination under one placement.
type search struct {
	*assessment
	best bool
	// begun is the destination of the last swap, if it has not been reached.
	begun   []string
	present WriteCost
	// leavers are the voters that may lose their vote, the first to go first.
	leavers []string
	pool    []string // the candidates that are tried
}

// newSearch finds the voters that may go and the candidates for their votes.
func (a *assessment) newSearch(p Placement) *search {
	s := &search{assessment: a, best: p == PlaceBest, present: a.cost(a.voters, a.voters)}
	if g := a.unfinishedGoal(); s.best || !g.Best {
		s.begun = g.Voters
	}
	s.leavers = only(slices.Clone(a.voters), func(v string) bool { return (len(a.troubles[v]) > 0 || s.mayGain(v)) && a.forbidden(v) == nil })
	s.pool = s.shortlist()
	slices.SortFunc(s.leavers, s.leavesFirst)
	return s
}

// mayGain reports whether a voter may lose its vote for a gain: under "best", or to finish the begun destination.
func (s *search) mayGain(voter string) bool {
	return !s.isWitness(voter) && (s.best || s.begun != nil && !slices.Contains(s.begun, voter))
}

func (s *search) keepsZones(r *route) bool {
	return s.zoneTolerance(r.voters) >= s.zoneTolerance(s.voters)
}

// choose returns the best route under a placement, or nil if the present voters should stay.
func (a *assessment) choose(p Placement) *route {
	if !a.in.Policy.Distro().MovesVotes {
		return nil
	}
	s := a.newSearch(p)
	var routes []*route
	for n := min(len(s.leavers), len(s.pool)); n > 0 && !s.isDecided(routes, n); n-- {
		for _, outs := range subsets(s.leavers, n) {
			for _, ins := range subsets(s.pool, n) {
				if r := s.outline(outs, ins); s.findSwaps(r) {
					routes = append(routes, r)
				}
			}
		}
	}
	return s.prefer(routes)
}

// isDecided reports whether prefer would pick one of these routes over any with at most n swaps.
func (s *search) isDecided(routes []*route, n int) bool {
	wins := func(r *route) bool { return s.keepsZones(r) && r.waits == nil && r.repairs() > n }
	return !s.best && s.begun == nil && slices.ContainsFunc(routes, wins)
}

// prefer picks the best route. The first difference decides.
func (s *search) prefer(routes []*route) *route {
	if len(routes) == 0 {
		return nil
	}
	keep := func(wanted func(*route) bool) {
		if slices.ContainsFunc(routes, wanted) {
			routes = only(routes, wanted)
		}
	}
	keep(func(r *route) bool {
		return s.keepsZones(r) || r.moves[0].cured != nil && s.endangers(r.moves[0].cured)
	})
	keep(func(r *route) bool { return r.waits == nil })
	keep(func(r *route) bool { return slices.Equal(r.voters, s.begun) })
	if s.best { // costs within a fifth count as equal, so that noise adds no swap to a route
		top := slices.MaxFunc(routes, func(x, y *route) int { return cmp.Compare(x.saving(), y.saving()) })
		keep(func(r *route) bool { return top.saving()-r.saving() <= max(noise, top.cost.mean()/5) })
		keep(s.keepsZones)
	}
	return slices.MinFunc(routes, func(x, y *route) int {
		return cmp.Or(y.repairs()-x.repairs(), len(y.core)-len(x.core), len(x.moves)-len(y.moves), slices.CompareFunc(x.moves, y.moves, s.movesFirst))
	})
}

// outline returns the route to the set in which the ins replace the outs, without its swaps.
//
// A slow voter that stays, such as a pinned one, is not part of the core: no candidate is fast to it.
// But the voters that are slow to a quorum must be a minority, or the set is no destination.
func (s *search) outline(outs, ins []string) *route {
	staying := without(s.voters, outs)
	r := &route{outs: outs, ins: ins, voters: slices.Sorted(slices.Values(slices.Concat(staying, ins)))}
	n := len(r.voters)
	distant := only(staying, func(v string) bool {
		return count(r.voters, func(h string) bool { return h != v && likelyShortfall(s.pairReading(h, v)) > 0 }) >= Quorum(n)
	})
	if len(distant) > Tolerance(n, n) {
		distant = nil
	}
	r.leadsTo, r.core, r.price = r.voters, without(r.voters, slices.Concat(distant, s.knownSlow())), s.appraise(r)
	pays := r.pays()
	if len(without(ins, s.begun)) == 0 && len(without(outs, s.begun)) == len(outs) {
		// A destination that was begun is finished as long as it saves anything.
		r.leadsTo, pays = s.begun, pays || slower(r.before, r.doubted())
	}
	r.gains = pays && r.windows >= fitness.FewWindows && every(outs, s.mayGain)
	return r
}

// findSwaps gives a route its swaps, and reports whether they all pay and have a safe order.
func (s *search) findSwaps(r *route) bool {
	if !r.gains && !every(r.outs, func(out string) bool { return len(s.troubles[out]) > 0 }) {
		return false
	}
	var moves []move
	for _, in := range r.ins {
		paying, _ := s.weigh(r, in)
		if paying == nil {
			return false
		}
		moves = append(moves, paying...)
	}
	slices.SortFunc(moves, s.movesFirst)
	if r.moves = s.order(r, s.voters, moves, map[string]bool{}); r.moves != nil {
		r.waits = s.checkNeeds(r.moves[0].In, r.moves[0].place, planning)
	} else if s.crowded == nil && !s.keepsZones(r) {
		s.crowded = r.voters
	}
	return r.moves != nil
}

// weigh returns the swaps that pay, of those in which a candidate replaces one of the route's outs.
// If there is none, it says why.
func (s *search) weigh(r *route, in string) (paying []move, objection *Refusal) {
	place := vacancy{staying: without(r.voters, []string{in}), beside: without(r.core, []string{in})}
	if s.best && r.gains {
		place.tolerated = slices.Clone(slowSignals)
	}
	if objection = s.againstCandidate(r, in, place); objection != nil {
		return nil, objection
	}
	standing := s.standing(in, place)
	if spare := s.memoryAsVoter(in) - s.memory(in).Limit.Voter; spare < 0 { // againstCandidate has found it safe
		place.tolerated, standing.Headroom = append(place.tolerated, fitness.Memory), spare
	}
	for _, out := range r.outs {
		place.out = out
		cured := find(s.troubles[out], func(t fitness.Reading) bool { return s.cures(&t, in, place.beside) })
		m := move{Exchange{out, in}, place, standing, cured}
		if objection = s.againstSwap(r, m); objection == nil {
			paying = append(paying, m)
		}
	}
	return paying, objection
}

// order returns swaps that lead from the given voters to the route's, or nil if there is no safe order.
// Each set on the way must survive the loss of as many zones as the one before. Exception: a single
// swap that replaces an unfit voter. Its plan warns.
func (s *search) order(r *route, from []string, moves []move, tried map[string]bool) []move {
	for _, m := range moves {
		next := slices.Sorted(slices.Values(append(without(from, []string{m.Out}), m.In)))
		key, first, last := strings.Join(next, " "), slices.Equal(from, s.voters), slices.Equal(next, r.voters)
		safe := s.zoneTolerance(next) >= s.zoneTolerance(from) || first && last && m.forLimits()
		if tried[key] || !safe || first && !r.gains && !m.forLimits() {
			continue
		}
		if tried[key] = true; last {
			return []move{m}
		}
		others := only(slices.Clone(moves), func(o move) bool { return o.Out != m.Out && o.In != m.In })
		if rest := s.order(r, next, others, tried); rest != nil {
			return append([]move{m}, rest...)
		}
	}
	return nil
}

// movesFirst orders swaps by their voters, then by their candidates. The candidate of the previous plan
// comes first, so that changing figures do not change the decision.
func (s *search) movesFirst(x, y move) int {
	return cmp.Or(
		cmp.Compare(slices.Index(s.leavers, x.Out), slices.Index(s.leavers, y.Out)),
		first(s.planned(x.Out, x.In), s.planned(y.Out, y.In)),
		s.compare(x.standing, y.standing))
}

// leavesFirst orders the voters that may lose their vote. The first difference decides.
func (s *search) leavesFirst(x, y string) int {
	toBlame := func(v string) bool { return s.suspect(v).By != "order" }
	planned := func(v string) bool {
		return slices.ContainsFunc(s.pool, func(in string) bool { return s.planned(v, in) })
	}
	costWithout := func(v string, voters []string) fitness.Figure {
		rest := without(voters, []string{v})
		return s.cost(rest, rest).mean() + sum(rest, s.risk)
	}
	withoutX, withoutY := costWithout(x, s.voters), costWithout(y, s.voters)
	return cmp.Or(
		first(s.mayFail(x), s.mayFail(y)),
		first(toBlame(x), toBlame(y)),
		cmp.Compare(s.suspect(y).Clears, s.suspect(x).Clears),
		first(planned(x), planned(y)),                                   // so that changing figures do not change the plan
		first(x == s.leader && toBlame(x), y == s.leader && toBlame(y)), // every write waits for it
		first(slower(withoutY, withoutX), slower(withoutX, withoutY)),
		first(x != s.leader, y != s.leader), // so that the leader moves once
		cmp.Compare(costWithout(x, s.clear), costWithout(y, s.clear)),
		cmp.Compare(x, y),
	)
}
