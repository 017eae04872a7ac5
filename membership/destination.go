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
// each of its swaps pays (weigh) and the swaps have a safe order (order). Of the possible sets, prefer
// picks one. gain.go says what "clearly better" means.

// route is a destination and the swaps that lead to it.
type route struct {
	voters []string // sorted
	// core are the voters of the destination against which round trips are judged.
	core  []string
	cost  WriteCost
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
	// gained is the signal in which In is clearly faster, if the placement moves votes for that.
	gained fitness.Signal
}

// forLimits reports whether the swap ends trouble that has lasted for a whole window.
func (m move) forLimits() bool { return over(m.cured, fitness.Whole) }

// due reports whether the swap may be the next one.
func (m move) due() bool { return m.forLimits() || m.gained != "" }

// search is the choice of a destination under one placement.
type search struct {
	*assessment
	best bool
	// begun is the destination of the last swap, if it has not been reached.
	begun   []string
	present WriteCost
	// leavers are the voters that may lose their vote, the first to go first.
	leavers []string
}

func (a *assessment) search(p Placement) *search {
	s := &search{assessment: a, best: p == PlaceBest}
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

// endsDanger reports whether a swap replaces a voter whose etcd may stop.
func (s *search) endsDanger(m move) bool { return m.cured != nil && s.endangers(m.cured) }

func (s *search) keepsZones(r *route) bool {
	return s.zoneTolerance(r.voters) >= s.zoneTolerance(s.voters)
}

// choose returns the best route, or nil if the present voters should stay.
func (s *search) choose() *route {
	if len(s.leavers) == 0 {
		return nil
	}
	// Leave out the hosts that could gain nothing in any set. In a settled fleet these are all.
	pool := s.shortlist()
	all := slices.Concat(s.voters, pool)
	mayPay := func(out, in string) bool { return s.cure(out, in, all) != nil || s.gain(out, in, all) != "" }
	s.leavers = only(s.leavers, func(out string) bool {
		return slices.ContainsFunc(pool, func(in string) bool { return mayPay(out, in) })
	})
	if len(s.leavers) == 0 {
		return nil
	}
	slices.SortFunc(s.leavers, s.leavesFirst)
	s.present = s.cost(s.voters, s.voters)

	var routes []*route
	for n := 1; n <= min(len(s.leavers), len(pool)); n++ {
		for _, ins := range subsets(pool, n) {
			for _, outs := range subsets(s.leavers, n) {
				r := s.outline(outs, ins)
				moves := s.paying(r, outs, ins)
				if r.moves = s.order(r, s.voters, moves, map[string]bool{}); r.moves != nil {
					r.waits = s.lacks(r.moves[0].In, r.moves[0].place, planning)
					routes = append(routes, r)
				} else if moves != nil && !s.keepsZones(r) && s.crowded == nil {
					s.crowded = r.voters
				}
			}
		}
	}
	return s.prefer(routes)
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
	keepMost := func(score func(*route) int) {
		most := slices.Max(each(routes, score))
		keep(func(r *route) bool { return score(r) == most })
	}
	keep(func(r *route) bool { return s.keepsZones(r) || s.endsDanger(r.moves[0]) })
	keep(func(r *route) bool { return r.waits == nil })
	keep(func(r *route) bool { return slices.Equal(r.voters, s.begun) })
	if s.best {
		keepMost(func(r *route) int { return count(r.moves, s.endsDanger) })
		keep(s.keepsZones)
		for _, took := range []func(*route) fitness.Figure{
			func(r *route) fitness.Figure { return r.cost.Write },
			func(r *route) fitness.Figure { return r.cost.Degraded },
		} {
			least := slices.Min(each(routes, took))
			keep(func(r *route) bool { return !slower(took(r), least) })
		}
	}
	keepMost(func(r *route) int { return count(r.moves, func(m move) bool { return m.cured != nil }) })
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
	return r
}

// paying returns the swaps between the outs and the ins that pay on a route, the most urgent first.
func (s *search) paying(r *route, outs, ins []string) (moves []move) {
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
	if objection := cmp.Or(s.admit(&m), s.worseThanOutgoing(in, m.place)); objection != nil {
		return m, objection
	}
	if m.cured = s.cure(out, in, m.place.beside); r.cost.clearlyBelow(s.present) {
		m.gained = s.gain(out, in, m.place.beside)
	}
	next := "repair " + out + ", or add a better host; to swap anyway: suffrage swap " + out + " " + in
	switch record := s.reading(in, fitness.WALFsync).Record; {
	case m.cured == nil && m.gained == "":
		return m, new(hold(NoCandidate, in, "by their records it is not clearly better", next))
	case s.rescues(m) || record == nil: // one window cannot tell what writes take
	case r.cost.above(s.present, record.Windows), m.place.toleratesSlowness() && !r.cost.clearlyBelow(s.present):
		// If one flaw could be traded for another without faster writes, the vote would circle.
		return m, new(owner(NoCandidate, in, fmt.Sprintf("a write would take %s instead of %s, and after a failure %s instead of %s",
			r.cost.Write.Text("s"), s.present.Write.Text("s"), r.cost.Degraded.Text("s"), s.present.Degraded.Text("s")), next))
	case s.everyLink(m, unsteady) && s.gambles(r, m, clearFactor):
		return m, new(hold(NoCandidate, in, "its link has slow spells, and writes would not get clearly faster", next))
	case s.everyLink(m, unproven) && s.gambles(r, m, earlyFactor):
		day := roughly(fitness.DayWindows * s.in.Policy.Window())
		return m, new(hold(NotHeld, in, "its link has been measured for less than "+day+", and may slow writes at other hours",
			"wait until then; to swap now: suffrage swap "+out+" "+in))
	}
	m.place.zones = s.zones(without(r.voters, []string{in}))
	m.standing = s.standing(in, m.place)
	if slices.Contains(m.place.tolerated, fitness.Memory) {
		m.standing.Headroom = s.memoryAsVoter(in) - s.memory(in).Limit.Voter
	}
	return m, nil
}

// rescues reports whether a swap is worth slower writes: it ends a danger. Exception: a disk that is
// slow but does not stall is not traded for a doubtful link.
func (s *search) rescues(m move) bool {
	doubtful := func(link fitness.Record) bool { return unproven(link) || unsteady(link) }
	return s.endsDanger(m) && (m.cured.Signal != fitness.WALFsync || s.stalls(m.cured) || !s.everyLink(m, doubtful))
}

// gambles reports whether a doubtful link may slow writes for good. Neither writes nor round trips get
// faster by the margin, and the vote could not return to a host with such a disk or memory.
func (s *search) gambles(r *route, m move, margin fitness.Figure) bool {
	final := slices.ContainsFunc(s.troubles[m.Out], func(t fitness.Reading) bool { return t.Signal != fitness.RTT })
	faster := func(was, is *fitness.Reading) bool { // a shorter record can be one burst of an equal link
		return recordOf(was).Windows >= fitness.HourWindows && margin*typical(is) <= expected(was)
	}
	return final && !s.leaving(m.Out) && margin*r.cost.Write > s.present.Write && !s.anyReadings(fitness.RTT, m.Out, m.In, m.place.beside, faster)
}

// everyLink reports whether a test holds for the records of all the candidate's links in the
// destination. If it fails for one, the other hosts are the cause.
func (s *search) everyLink(m move, test func(fitness.Record) bool) bool {
	return len(m.place.beside) > 0 && !slices.ContainsFunc(m.place.beside, func(v string) bool {
		record := s.pair(m.In, v).Record
		return record == nil || !test(*record)
	})
}

// admit says why a candidate is not good enough for a place, or notes the limits that it may miss
// there. It does not ask for whole windows: only the next swap needs them (needFit).
func (s *search) admit(m *move) *Refusal {
	if s.longAbsences(m.In) > s.longAbsences(m.Out) && !s.mayFail(m.Out) {
		return new(hold(NoCandidate, m.In, "its record has an absence of "+roughly(fitness.HourWindows*s.in.Policy.Window())+" or more", forgive(m.In)))
	}
	for _, r := range s.evidence(m.In, m.place.beside) {
		short := likelyShortfall(&r)
		switch {
		case r.Signal.Spec().Recorded() && recordOf(&r).Windows == 0:
			return new(hold(SamplesMissing, m.In, "its "+string(r.Signal)+" is not measured yet", windowsFull))
		case short == 0:
		case r.Peer != "" && calmAgain(&r) && calmAgain(s.counterpart(&r, m.Out)): // the peer was the cause
		case s.best && r.Signal != fitness.Stability && short <= provenShortfall(s.counterpart(&r, m.Out)):
			m.place.tolerate(r.Signal)
		default:
			return new(hold(NoCandidate, m.In, "its "+string(r.Signal)+" misses the limit again and again", forgive(m.In)))
		}
	}
	// The server that it will run takes memory. That may be too much for the limit, but not for safety.
	if has := s.memoryAsVoter(m.In); has < s.safeMemory(m.In) {
		return new(owner(NoCandidate, m.In, fmt.Sprintf("as a voter it would have %s of memory available, and needs %s", has.Text("B"), s.safeMemory(m.In).Text("B")), "free some memory on "+m.In))
	} else if has < s.memory(m.In).Limit.Voter {
		m.place.tolerate(fitness.Memory)
	}
	return nil
}

// cure returns the worst trouble of a voter that a candidate would end, or nil.
func (s *search) cure(out, in string, towards []string) *fitness.Reading {
	return find(s.troubles[out], func(t fitness.Reading) bool { return s.cures(&t, in, towards) })
}

// gain returns the signal in which a candidate is so much faster that a voter's vote may move, or "".
func (s *search) gain(out, in string, towards []string) fitness.Signal {
	if !s.mayGain(out) {
		return ""
	}
	proven := s.leaving(out) && slices.Contains(s.begun, in)
	for _, signal := range []fitness.Signal{fitness.RTT, fitness.WALFsync} {
		if s.anyReadings(signal, out, in, towards, func(was, is *fitness.Reading) bool { return gains(was, is, proven) }) {
			return signal
		}
	}
	return ""
}

// order returns swaps that lead from the given voters to the route's, or nil if there is no safe order.
// Each set on the way must survive the loss of as many zones as the one before. Exception: a single
// swap that replaces an unfit voter. Its plan warns.
func (s *search) order(r *route, from []string, moves []move, tried map[string]bool) []move {
	for _, m := range moves {
		next := slices.Sorted(slices.Values(append(without(from, []string{m.Out}), m.In)))
		key, first, last := strings.Join(next, " "), slices.Equal(from, s.voters), slices.Equal(next, r.voters)
		safe := s.zoneTolerance(next) >= s.zoneTolerance(from) || first && last && m.forLimits()
		if tried[key] || !safe || first && !m.due() {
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
