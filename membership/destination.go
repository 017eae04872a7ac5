package membership

import (
	"cmp"
	"fmt"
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
// Of the possible sets, prefer picks one.

// route is a destination and the swaps that lead to it.
type route struct {
	voters []string // sorted
	// core are the voters of the destination against which round trips are judged.
	core  []string
	cost  WriteCost
	price price
	// gains: the route is a gain. Otherwise each of its swaps has to be a repair.
	gains bool
	moves []move
	// waits is what the first swap's candidate still lacks, or nil.
	waits *Refusal
}

// move is one swap of a route.
type move struct {
	Exchange
	place    vacancy
	standing fitness.Standing
	// cured is the trouble of Out that In does not have, or nil.
	cured *fitness.Reading
}

// forLimits reports whether the swap ends trouble that has lasted for a whole window.
func (m move) forLimits() bool { return over(m.cured, fitness.Whole) }

// search is the choice of a destination under one placement.
type search struct {
	*assessment
	best bool
	// begun is the destination of the last swap, if it has not been reached.
	begun   []string
	present WriteCost
	// leavers are the voters that may lose their vote, the first to go first.
	leavers []string
	// pool are the candidates that are tried.
	pool []string
}

func (a *assessment) search(p Placement) *search {
	s := &search{assessment: a, best: p == PlaceBest, present: a.cost(a.voters, a.voters)}
	if g := a.unfinished(); g != nil && (s.best || !g.Best) {
		s.begun = g.Voters
	}
	s.leavers = only(slices.Clone(a.voters), func(v string) bool { return (len(a.troubles[v]) > 0 || s.mayGain(v)) && a.forbidden(v) == nil })
	return s
}

// mayGain reports whether a voter may lose its vote for a gain within the limits.
func (s *search) mayGain(voter string) bool { return !s.witness(voter) && (s.best || s.leaving(voter)) }

// leaving reports whether the begun destination has no place for a voter.
func (s *search) leaving(voter string) bool {
	return s.begun != nil && !slices.Contains(s.begun, voter)
}

// onTheWay reports whether a route is a part of the begun one.
func (s *search) onTheWay(r *route) bool {
	return s.begun != nil && len(without(r.voters, slices.Concat(s.voters, s.begun))) == 0 &&
		!slices.ContainsFunc(s.voters, func(v string) bool { return !s.leaving(v) && !slices.Contains(r.voters, v) })
}

func (s *search) keepsZones(r *route) bool {
	return s.zoneTolerance(r.voters) >= s.zoneTolerance(s.voters)
}

// choose returns the best route, or nil if the present voters should stay.
func (s *search) choose() *route {
	if len(s.leavers) == 0 {
		return nil
	}
	s.pool = s.shortlist()
	slices.SortFunc(s.leavers, s.leavesFirst)
	var routes []*route
	var ready *route // the first one that keeps the zones and can start now
	for n := min(len(s.leavers), len(s.pool)); n > 0; n-- {
		for _, outs := range subsets(s.leavers, n) {
			for _, ins := range subsets(s.pool, n) {
				r := s.outline(outs, ins)
				if ready != nil && s.outdoes(ready, r, n) {
					continue
				}
				moves := s.paying(r, outs, ins)
				if r.moves = s.order(r, s.voters, moves, map[string]bool{}); r.moves != nil {
					r.waits = s.lacks(r.moves[0].In, r.moves[0].place, planning)
					routes = append(routes, r)
					if ready == nil && r.waits == nil && s.keepsZones(r) {
						ready = r
					}
				} else if moves != nil && !s.keepsZones(r) && s.crowded == nil {
					s.crowded = r.voters
				}
			}
		}
	}
	return s.prefer(routes)
}

// outdoes reports whether prefer would take a ready route before another with so many swaps. Most of
// the search's time goes into the swaps, so such a route is dropped before they are weighed.
func (s *search) outdoes(ready, r *route, swaps int) bool {
	switch {
	case slices.Equal(r.voters, s.begun):
		return false
	case s.best:
		return !r.savesAsMuchAs(ready)
	}
	return swaps < ready.cures()
}

// savesAsMuchAs counts costs within a fifth as equal, so that noise adds no swap to a route.
func (r *route) savesAsMuchAs(o *route) bool {
	return o.price.saving()-r.price.saving() <= max(noise, o.cost.mean()/5)
}

// cures counts the swaps that end a voter's trouble.
func (r *route) cures() int { return count(r.moves, func(m move) bool { return m.cured != nil }) }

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
	keepMost := func(score func(*route) int) {
		most := slices.Max(each(routes, score))
		keep(func(r *route) bool { return score(r) == most })
	}
	keep(func(r *route) bool {
		return s.keepsZones(r) || r.moves[0].cured != nil && s.endangers(r.moves[0].cured)
	})
	keep(func(r *route) bool { return r.waits == nil })
	keep(func(r *route) bool { return slices.Equal(r.voters, s.begun) })
	if s.best {
		top := slices.MaxFunc(routes, func(x, y *route) int { return cmp.Compare(x.price.saving(), y.price.saving()) })
		keep(func(r *route) bool { return r.savesAsMuchAs(top) })
		keep(s.keepsZones)
	}
	keepMost((*route).cures)
	keepMost(func(r *route) int { return len(r.core) })
	return slices.MinFunc(routes, func(x, y *route) int {
		return cmp.Or(cmp.Compare(len(x.moves), len(y.moves)), slices.CompareFunc(x.moves, y.moves, s.movesFirst))
	})
}

// outline returns the route to the set in which the ins replace the outs, without its swaps.
//
// A slow voter that stays, such as a pinned one, is not part of the core: no candidate is fast to it.
// But the voters that are slow to a quorum must be a minority, or the set is no destination.
func (s *search) outline(outs, ins []string) *route {
	staying := without(s.voters, outs)
	r := &route{voters: slices.Sorted(slices.Values(slices.Concat(staying, ins)))}
	n := len(r.voters)
	distant := only(staying, func(v string) bool {
		return count(r.voters, func(h string) bool { return h != v && likelyShortfall(s.pair(h, v)) > 0 }) >= Quorum(n)
	})
	if len(distant) > Tolerance(n, n) {
		distant = nil
	}
	r.core, r.cost = without(r.voters, slices.Concat(distant, s.knownSlow())), s.cost(r.voters, r.voters)
	r.price = s.appraise(r, outs, ins)
	// A destination that was begun is finished as long as it saves anything.
	pays := r.price.pays() || s.onTheWay(r) && slower(r.price.before, r.price.doubted)
	r.gains = pays && r.price.windows >= fitness.FewWindows && count(outs, s.mayGain) == len(outs)
	return r
}

// paying returns the swaps between the outs and the ins that pay on a route, the most urgent first.
func (s *search) paying(r *route, outs, ins []string) (moves []move) {
	if !r.gains && slices.ContainsFunc(outs, func(out string) bool { return len(s.troubles[out]) == 0 }) {
		return nil
	}
	for _, in := range ins {
		before := len(moves)
		for _, out := range outs {
			if m, objection := s.weigh(r, out, in); objection == nil {
				moves = append(moves, m)
			}
		}
		if len(moves) == before {
			return nil
		}
	}
	slices.SortFunc(moves, s.movesFirst)
	return moves
}

// weigh returns the swap in which a candidate takes a voter's place on a route, or says why that does
// not pay.
func (s *search) weigh(r *route, out, in string) (move, *Refusal) {
	m := move{Exchange: Exchange{out, in}, place: vacancy{kind: Swap, Suspect: s.suspect(out), beside: without(r.core, []string{in})}}
	m.cured = find(s.troubles[out], func(t fitness.Reading) bool { return s.cures(&t, in, m.place.beside) })
	objection := s.admit(r, &m)
	if objection == nil && !r.gains {
		objection = cmp.Or(s.worseThanOutgoing(in, m.place), s.againstRepair(r, m))
	}
	if objection != nil {
		return m, objection
	}
	m.place.zones = s.zones(without(r.voters, []string{in}))
	m.standing = s.standing(in, m.place)
	if slices.Contains(m.place.tolerated, fitness.Memory) {
		m.standing.Headroom = s.memoryAsVoter(in) - s.memory(in).Limit.Voter
	}
	return m, nil
}

// againstRepair says why a swap to a fit candidate repairs nothing, or costs too much.
func (s *search) againstRepair(r *route, m move) *Refusal {
	swap := "suffrage swap " + m.Out + " " + m.In
	next := "repair " + m.Out + ", or add a better host; to swap anyway: " + swap
	switch p := r.price; {
	case m.cured == nil:
		return new(hold(NoCandidate, m.In, "by their records it is not clearly better", next))
	case s.reading(m.In, fitness.WALFsync).Record == nil: // one window cannot tell what writes take
	case slower(p.after, p.before):
		return new(owner(NoCandidate, m.In, fmt.Sprintf("a write would take %s instead of %s, and after a failure %s instead of %s",
			r.cost.Write.Text("s"), s.present.Write.Text("s"), r.cost.Degraded.Text("s"), s.present.Degraded.Text("s")), next))
	case m.cured.Signal != fitness.RTT && slower(p.doubted, p.before):
		day := roughly(fitness.DayWindows * s.in.Policy.Window())
		return new(hold(NotHeld, m.In, "its link has been measured for less than "+day+", and may slow writes at other hours", "wait until then; to swap now: "+swap))
	}
	return nil
}

// admit says why a candidate is not good enough for a place, or notes the limits that it may miss
// there. It does not ask for whole windows: only the next swap needs them (needFit).
func (s *search) admit(to *route, m *move) *Refusal {
	if s.longAbsences(m.In) > s.longAbsences(m.Out) && !s.mayFail(m.Out) {
		return new(hold(NoCandidate, m.In, "its record has an absence of "+roughly(s.hour())+" or more", forgive(m.In)))
	}
	if s.best && to.gains {
		m.place.tolerated = slices.Clone(slowSignals)
	}
	for _, r := range s.evidence(m.In, m.place.beside) {
		switch {
		case r.Signal.Spec().Recorded() && recordOf(&r).Windows == 0:
			return new(hold(SamplesMissing, m.In, "its "+string(r.Signal)+" is not measured yet", windowsFull))
		case r.Peer != "" && typical(&r) > s.electionTimeout()/2:
			return new(hold(NoCandidate, m.In, "its round trip to "+r.Peer+" takes over half the election timeout", forgive(m.In)))
		case likelyShortfall(&r) == 0, s.tolerable(r, m.place.tolerated), s.best && r.Signal == fitness.Memory:
		case r.Peer != "" && calmAgain(&r) && calmAgain(s.counterpart(&r, m.Out)): // the peer was the cause
		case s.best && !to.gains && r.Signal != fitness.Stability:
			return new(hold(NoCandidate, m.In, fmt.Sprintf("it misses the limit for %s, and is no clear gain: the expected cost would be %s instead of %s",
				r.Signal, to.price.doubted.Text("s"), to.price.before.Text("s")), forgive(m.In)))
		default:
			return new(hold(NoCandidate, m.In, "its "+string(r.Signal)+" misses the limit again and again", forgive(m.In)))
		}
	}
	// The server that it will run takes memory. That may be too much for the limit, but not for safety.
	if has := s.memoryAsVoter(m.In); has < s.leastMemory(m.In) {
		return new(owner(NoCandidate, m.In, fmt.Sprintf("as a voter it would have %s of memory available, and needs %s", has.Text("B"), s.leastMemory(m.In).Text("B")), "free some memory on "+m.In))
	} else if has < s.memory(m.In).Limit.Voter {
		m.place.tolerated = append(m.place.tolerated, fitness.Memory)
	}
	return nil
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

// shortlist returns the candidates that meet every need of their own. It bounds the search to about 500
// sets. If there are more candidates, it takes those of earlier decisions, then the fittest.
func (s *search) shortlist() (pool []string) {
	size := max(3, 11-len(s.voters))
	names := s.candidates()
	if len(names) > size {
		names = s.promising()
	}
	for _, name := range names {
		suits := func(out string) bool {
			return s.disqualifies(name, vacancy{kind: Swap, Suspect: fitness.Suspect{Host: out}}) == nil
		}
		if len(pool) < size && slices.ContainsFunc(s.leavers, suits) {
			pool = append(pool, name)
		}
	}
	return pool
}
