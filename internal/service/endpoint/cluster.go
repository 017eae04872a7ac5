package endpoint

import (
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// errOtherCluster is why a voter is not led to although it answers. A server that was removed and
// then forced to begin alone is a cluster of its own, with the same cluster ID. What clients
// write there never reaches the others.
var errOtherCluster = errors.New("it belongs to another cluster than the other voters")

// clusterIdentity is the one that was led to last.
type clusterIdentity struct {
	id     uint64
	voters []uint64
}

// rejectOtherClusters leaves the voters of one cluster, the biggest that can be what became of the one
// that was led to last. Of two that are equally big neither is certain, and none is left.
func (r *router) rejectOtherClusters(checks []voterCheck) {
	var best *voterCheck
	certain := true
	for i := range checks {
		switch c := &checks[i]; {
		case !c.isHealthy() || !r.continuesLastCluster(c):
		case best == nil || len(c.members) > len(best.members):
			best, certain = c, true
		case len(c.members) == len(best.members) && inDifferentClusters(c, best):
			certain = false
		}
	}
	for i := range checks {
		if c := &checks[i]; c.isHealthy() && c != best && (!certain || best == nil || inDifferentClusters(c, best)) {
			c.err = errOtherCluster
		}
	}
	if !certain {
		best.err = errOtherCluster
	}
}

// continuesLastCluster reports whether a voter's cluster can be what became of the last one. A restored
// datastore has another cluster ID. Else one of its voters is known, or it has several: the
// votes may have moved on while this host was asleep.
func (r *router) continuesLastCluster(c *voterCheck) bool {
	votes := slices.DeleteFunc(slices.Clone(c.members), func(m *pb.Member) bool { return m.IsLearner })
	return r.lastCluster.id != c.clusterID || len(votes) > 1 ||
		slices.ContainsFunc(votes, func(m *pb.Member) bool { return slices.Contains(r.lastCluster.voters, m.ID) })
}

// inDifferentClusters reports whether two voters are of different clusters: the leader of one is no member
// of the other.
func inDifferentClusters(a, b *voterCheck) bool {
	return a.findMember(b.leader) == nil || b.findMember(a.leader) == nil
}

// rememberCluster keeps which cluster is led to.
func (r *router) rememberCluster(c *voterCheck) {
	r.lastCluster = clusterIdentity{id: c.clusterID}
	for _, m := range c.members {
		if !m.IsLearner {
			r.lastCluster.voters = append(r.lastCluster.voters, m.ID)
		}
	}
}
