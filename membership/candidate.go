package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
)

// candidates returns the eligible hosts that have no member, sorted.
func (a *assessment) candidates() []string {
	return only(slices.Clone(a.names), func(name string) bool { return a.hosts[name].Mark.IsEligible() && !a.listed[name] })
}

// vacancy is the place that a suspect would leave. When the fleet grows, nobody leaves, and the
// suspect has no name.
type vacancy struct {
	fitness.Suspect
	// beside are the voters that a candidate is judged beside: those that stay, without those that
	// are certainly to blame. A slow pair with a slow voter says nothing about the candidate.
	// Beside two slow voters of five, no candidate would be fast to all, and the fleet would keep
	// both. On the way to a destination, they are the destination's core.
	beside []string
	zones  map[string]int // the zones of all that stay
	// tolerated are the signals whose limit the candidate may miss.
	tolerated []fitness.Signal
}

// slowSignals are those that the expected cost stands for.
var slowSignals = []fitness.Signal{fitness.RTT, fitness.WALFsync, fitness.BackendCommit}

func (a *assessment) vacancy(k ChangeKind, s fitness.Suspect) vacancy {
	staying := without(a.voters, []string{s.Host})
	v := vacancy{Suspect: s, beside: without(staying, a.knownSlow()), zones: a.zones(staying)}
	if k == Grow || s.By == byRequest {
		v.beside = without(v.beside, a.witnessed())
	}
	return v
}

// knownSlow returns the voters that are excused, or certainly were slow within the window.
func (a *assessment) knownSlow() []string {
	return slices.Concat(a.blame.Certain, a.shaky.Certain, a.excuses)
}

// witnessed returns the voters that other hosts find slow. If two voters are slow with each other,
// neither is certainly to blame. With fewer than three voters the slow one cannot be moved, so it
// must not keep out the third.
func (a *assessment) witnessed() []string {
	slow := only(slices.Clone(a.blame.Suspects), func(s fitness.Suspect) bool { return s.By == "witnesses" })
	return each(slow, func(s fitness.Suspect) string { return s.Host })
}

// crowd is the largest number of voters in one zone after a host in the given zone became one. A
// host without a zone shares it with nobody.
func (v vacancy) crowd(zone string) int {
	most := 0
	if zone != "" {
		most = v.zones[zone] + 1
	}
	for _, n := range v.zones {
		most = max(most, n)
	}
	return most
}

// stand returns what a host is ranked by, or why it cannot take the suspect's vote.
func (a *assessment) stand(host string, out vacancy) (fitness.Standing, *Refusal) {
	if r := cmp.Or(a.lacks(host, out, planning), a.worseThanOutgoing(host, out)); r != nil {
		return fitness.Standing{}, new(out.refuses(*r))
	}
	return a.standing(host, out), nil
}

// refuses adds to a candidate's refusal which vote it cannot get.
func (v vacancy) refuses(r Refusal) Refusal {
	take := "take the vote of " + v.Host
	if v.Host == "" {
		take = "get a vote"
	}
	r.Detail = "cannot " + take + ": " + r.Detail
	return r
}

// againstCandidate says why a host is not good enough for a place on a route, or returns nil.
// It does not ask for whole windows: only the next swap needs them (needFit).
func (s *search) againstCandidate(to *route, in string, place vacancy) *Refusal {
	refuse := func(why string) *Refusal { return new(hold(NoCandidate, in, why, forgive(in))) }
	for _, r := range s.evidence(in, place.beside) {
		switch {
		case r.Signal.Spec().Recorded() && recordOf(&r).Windows == 0:
			return new(hold(SamplesMissing, in, "its "+string(r.Signal)+" is not measured yet", windowsFull))
		case r.Peer != "" && expected(&r) > s.electionTimeout()/2:
			return refuse("its round trip to " + r.Peer + " takes over half the election timeout")
		case likelyShortfall(&r) == 0, s.tolerable(r, place.tolerated), s.best && r.Signal == fitness.Memory, s.peerWasTheCause(&r):
		case s.best && !to.gains && r.Signal != fitness.Stability:
			return refuse(fmt.Sprintf("it misses the limit for %s, and is no clear gain: the expected cost would be %s instead of %s",
				r.Signal, to.doubted().Text("s"), to.before.Text("s")))
		default:
			return refuse("its " + string(r.Signal) + " misses the limit again and again")
		}
	}
	// The server that it will run takes memory. That may be too much for the limit, but not for safety.
	if has, needs := s.memoryAsVoter(in), s.leastMemory(in); has < needs {
		return new(owner(NoCandidate, in, fmt.Sprintf("as a voter it would have %s of memory available, and needs %s", has.Text("B"), needs.Text("B")), "free some memory on "+in))
	}
	return nil
}

// peerWasTheCause reports whether a link's repeated trouble has ended, and a voter had the same towards that peer.
func (a *assessment) peerWasTheCause(link *fitness.Reading) bool {
	calmAgain := func(r *fitness.Reading) bool { return r.Band == fitness.Under && repeated(r) }
	return link.Peer != "" && calmAgain(link) && slices.ContainsFunc(a.voters, func(v string) bool { return calmAgain(a.pair(v, link.Peer)) })
}

// worseThanOutgoing checks a candidate's round trips to the voters that it is not judged beside. They may
// miss the limit, but not be slower than those of the voter that it replaces.
func (a *assessment) worseThanOutgoing(host string, out vacancy) *Refusal {
	for _, v := range a.voters {
		if v == out.Host || slices.Contains(out.beside, v) || !a.slow(host, v, 0) {
			continue
		}
		if is, was := expected(a.pair(host, v)), expected(a.pair(out.Host, v)); slower(is, was) {
			return new(hold(NoCandidate, host, fmt.Sprintf("it is slow too: its round trip to %s takes %s, that of %s %s", v, is.Text("s"), out.Host, was.Text("s")), fitWhole(host)))
		}
	}
	return nil
}

// shortlist returns the best candidates that meet every need of their own. It bounds the search to about 500
// sets. Those of earlier decisions come first, then those that miss the fewest limits.
func (s *search) shortlist() (pool []string) {
	if len(s.leavers) == 0 {
		return nil
	}
	place, begun := s.vacancy(Swap, fitness.Suspect{}), s.unfinished().Voters
	misses, paired := map[string]int{}, map[string]bool{}
	for pair := range s.standbys { // only these can be part of a destination with several new voters
		paired[pair[0]] = len(s.blame.Hosts) > 1
	}
	for _, host := range without(s.candidates(), begun) {
		if !slices.ContainsFunc(s.leavers, func(out string) bool { return s.planned(out, host) }) {
			missed := func(r fitness.Reading) bool { return recordOf(&r).Windows == 0 || likelyShortfall(&r) > 0 }
			misses[host] = 1 + count(s.evidence(host, place.beside), missed) + s.longAbsences(host)
		}
	}
	ranked := each(s.candidates(), func(host string) fitness.Standing { return s.standing(host, place) })
	slices.SortFunc(ranked, func(x, y fitness.Standing) int {
		return cmp.Or(misses[x.Host]-misses[y.Host], first(paired[x.Host], paired[y.Host]), s.compare(x, y))
	})
	for _, c := range ranked {
		suits := func(out string) bool {
			return s.disqualifies(c.Host, vacancy{Suspect: fitness.Suspect{Host: out}}) == nil
		}
		if len(pool) < max(3, 11-len(s.voters)) && slices.ContainsFunc(s.leavers, suits) {
			pool = append(pool, c.Host)
		}
	}
	return pool
}

func (a *assessment) standing(host string, out vacancy) fitness.Standing {
	h := a.hosts[host]
	s := fitness.Standing{Host: host, Link: h.Facts.Link.Class, Crowd: out.crowd(h.Facts.Zone),
		WAL: a.reading(host, fitness.WALFsync).Figure}
	if memory := a.reading(host, fitness.Memory); memory.Band != fitness.Unknown {
		s.Headroom = memory.Figure - memory.Limit.Candidate
	}
	s.Relayed = slices.ContainsFunc(h.Facts.Paths, func(p fitness.Path) bool { return p.Kind == "relayed" && slices.Contains(out.beside, p.Peer) })
	for _, v := range out.beside {
		s.WorstRTT = max(s.WorstRTT, a.with(host, v).worst())
	}
	warnings := each(a.of(host).warnings, func(r *fitness.Reading) string { return r.Signal.Spec().Name + " " + r.Figure.Text(r.Signal.Unit()) })
	slices.Sort(warnings) // the order of the inputs decides nothing
	s.Warnings = strings.Join(warnings, ", ")
	return s
}
