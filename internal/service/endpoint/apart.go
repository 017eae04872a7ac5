package endpoint

import (
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// errApart is why a voter is not led to although it answers. A server that was removed and
// then forced to begin alone is a cluster of its own, with the same cluster ID. What clients
// write there never reaches the others.
var errApart = errors.New("it belongs to another cluster than the other voters")

// cluster is the one that was led to last.
type cluster struct {
	id     uint64
	voters []uint64
}

// unite leaves the voters of one cluster, the biggest that can be what became of the one
// that was led to last. Of two that are equally big neither is certain, and none is left.
func (g *router) unite(sights []sight) {
	var best *sight
	certain := true
	for i := range sights {
		switch s := &sights[i]; {
		case !s.healthy() || !g.follows(s):
		case best == nil || len(s.members) > len(best.members):
			best, certain = s, true
		case len(s.members) == len(best.members) && apart(s, best):
			certain = false
		}
	}
	for i := range sights {
		if s := &sights[i]; s.healthy() && s != best && (!certain || best == nil || apart(s, best)) {
			s.err = errApart
		}
	}
	if !certain {
		best.err = errApart
	}
}

// follows reports whether a voter's cluster can be what became of the last one. A restored
// datastore has another cluster ID. Else one of its voters is known, or it has several: the
// votes may have moved on while this host was asleep.
func (g *router) follows(s *sight) bool {
	votes := slices.DeleteFunc(slices.Clone(s.members), func(m *pb.Member) bool { return m.IsLearner })
	return g.last.id != s.cluster || len(votes) > 1 ||
		slices.ContainsFunc(votes, func(m *pb.Member) bool { return slices.Contains(g.last.voters, m.ID) })
}

// apart reports whether two voters are of different clusters: the leader of one is no member
// of the other.
func apart(a, b *sight) bool { return a.member(b.leader) == nil || b.member(a.leader) == nil }

// settle keeps which cluster is led to.
func (g *router) settle(s *sight) {
	g.last = cluster{id: s.cluster}
	for _, m := range s.members {
		if !m.IsLearner {
			g.last.voters = append(g.last.voters, m.ID)
		}
	}
}
