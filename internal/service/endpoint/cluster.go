package endpoint

import (
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// errOtherCluster is why a voter gets no requests although it answers. A server that was removed and then
// forced to start alone is a cluster of its own, with the same cluster ID. What clients write there never
// reaches the others.
var errOtherCluster = errors.New("it belongs to another cluster than the other voters")

// clusterIdentity is what the router recognises a cluster by: its ID and the IDs of its voters.
type clusterIdentity struct {
	id     uint64
	voters []uint64
}

// rejectOtherClusters guards against a split brain. It chooses the largest cluster that continues the last
// one, and marks the healthy voters of all other clusters with errOtherCluster. If two such clusters are
// equally large, it cannot choose, and marks the voters of both.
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

// continuesLastCluster reports whether the checked voter's cluster may be a later state of the one that
// last got requests. It is false only for a single unknown voter with the same cluster ID. Another ID is a
// restored datastore. Several unknown voters are fine too: the votes may have moved while this host slept.
func (r *router) continuesLastCluster(c *voterCheck) bool {
	voters := slices.DeleteFunc(slices.Clone(c.members), func(m *pb.Member) bool { return m.IsLearner })
	wasVoter := func(m *pb.Member) bool { return slices.Contains(r.lastCluster.voters, m.ID) }
	return r.lastCluster.id != c.clusterID || len(voters) > 1 || slices.ContainsFunc(voters, wasVoter)
}

// inDifferentClusters reports whether two voters belong to different clusters. They do if the leader of one
// is not in the member list of the other.
func inDifferentClusters(a, b *voterCheck) bool {
	return a.findMember(b.leader) == nil || b.findMember(a.leader) == nil
}

// rememberCluster records the checked voter's cluster as the one that gets requests, for
// continuesLastCluster.
func (r *router) rememberCluster(c *voterCheck) {
	r.lastCluster = clusterIdentity{id: c.clusterID}
	for _, m := range c.members {
		if !m.IsLearner {
			r.lastCluster.voters = append(r.lastCluster.voters, m.ID)
		}
	}
}
