package page

import (
	"cmp"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/fleet"
)

// Link is a pair of hosts, A before B by name.
type Link struct {
	A string `json:"a"`
	B string `json:"b"`
	// Voters: both vote.
	Voters bool `json:"voters"`
	// Band is that of the slower direction.
	Band fitness.Band `json:"band"`
	// P99 is that of the slower direction, in seconds; null until a window is full. There is from
	// A, Back from B.
	P99   *fitness.Figure `json:"p99"`
	There *fitness.Figure `json:"there"`
	Back  *fitness.Figure `json:"back"`
	// Limit is the highest p99 for a voter, Candidate that for a candidate, in seconds.
	Limit     fitness.Figure `json:"limit"`
	Candidate fitness.Figure `json:"candidate"`

	standbys bool // neither votes
}

// Standbys reports whether neither end votes.
func (l Link) Standbys() bool { return l.standbys }

// isMinor reports whether the link leads from a voter to a standby, and is within its limit. The picture
// has no figure for those, because they would hide the others.
func (l Link) isMinor() bool { return !l.Voters && !l.standbys && l.Band == fitness.Under }

// Text is the p99 of the worse way.
func (l Link) Text() string { return figure(l.P99) }

// linksOf returns the pairs of which one votes, and the other pairs.
func linksOf(l fleet.State) (withVoter, standbys []Link) {
	votes, known := map[string]bool{}, map[string]bool{}
	for _, m := range l.Inputs.View.Voters() {
		votes[m.Host] = true
	}
	for _, h := range l.Inputs.View.Hosts {
		known[h.Name] = true
	}
	type pair struct{ a, b string }
	found := map[pair]*Link{}
	for _, r := range l.Inputs.Readings {
		if r.Signal != fitness.RTT || !known[r.Host] || !known[r.Peer] {
			continue
		}
		k := pair{min(r.Host, r.Peer), max(r.Host, r.Peer)}
		link := found[k]
		if link == nil {
			link = &Link{A: k.a, B: k.b, Voters: votes[k.a] && votes[k.b], Band: r.Band, Limit: r.Limit.Voter, Candidate: r.Limit.Candidate}
			link.standbys = !votes[k.a] && !votes[k.b]
			found[k] = link
		}
		link.take(r)
	}
	out := []Link{}
	for _, link := range found {
		out = append(out, *link)
	}
	slices.SortFunc(out, func(a, b Link) int { return cmp.Or(cmp.Compare(a.A, b.A), cmp.Compare(a.B, b.B)) })
	return slices.DeleteFunc(slices.Clone(out), Link.Standbys), slices.DeleteFunc(out, func(l Link) bool { return !l.standbys })
}

func (l *Link) take(r fitness.Reading) {
	if badness(r.Band) > badness(l.Band) {
		l.Band = r.Band
	}
	if r.Count < fitness.WindowSize {
		return
	}
	way := &l.There
	if r.Host == l.B {
		way = &l.Back
	}
	f := r.Figure
	*way = &f
	if l.P99 == nil || f > *l.P99 {
		l.P99 = &f
	}
}

// badness orders bands: one way that is over its limit is a fact even where the other
// cannot say.
func badness(b fitness.Band) int {
	return slices.Index([]fitness.Band{fitness.Under, fitness.Between, fitness.Unknown, fitness.Over}, b)
}
