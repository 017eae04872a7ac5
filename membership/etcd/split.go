package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/membership"
)

// raftState tells who leads which members in which term. All members of one cluster that have a quorum
// report the same state, except during an election or a change of members. Leader and term alone are not
// enough: a copy of the leader's data can reach the same term.
type raftState struct {
	cluster, leader, term uint64
	members               string
}

// rivalCluster is one of several clusters that answer.
type rivalCluster struct {
	membership.Cluster
	members []*pb.Member
}

// detectSplit returns the clusters that answer if there are several, and otherwise nil. Two of them can have
// the same cluster ID: a member keeps it when it is removed and then forced to start alone.
//
// Each answer comes from a read through a quorum. If the Raft states differ, it asks all endpoints again. In
// one cluster a new state ends the old one, because their quorums have a member in common. So if two
// endpoints keep their different states, they belong to two clusters. A member that is cut off or was
// removed has no quorum, and does not count.
func (o *Observer) detectSplit(ctx context.Context, t *tls.Config, all []listAnswer) []rivalCluster {
	ctx, cancel := o.withMemberTimeout(ctx)
	defer cancel()
	for {
		all = slices.DeleteFunc(slices.Clone(all), func(a listAnswer) bool { return a.err != nil || a.raft.leader == 0 })
		if !raftStatesDiffer(all) {
			return nil
		}
		endpoints := make([]string, len(all))
		for i, a := range all {
			endpoints[i] = a.endpoint
		}
		open := o.connect(ctx, t, endpoints)
		answers, again := open.fetchLists(ctx, endpoints), make([]listAnswer, len(all))
		var unchanged []listAnswer
		for range all {
			a := <-answers
			again[a.index] = a
			if a.err == nil && a.raft == all[a.index].raft {
				unchanged = append(unchanged, a)
			}
		}
		open.close()
		if raftStatesDiffer(unchanged) {
			return o.groupByCluster(unchanged)
		}
		all = again
	}
}

// raftStatesDiffer reports whether the endpoints disagree on cluster, leader, term or members.
func raftStatesDiffer(all []listAnswer) bool {
	return slices.ContainsFunc(all, func(a listAnswer) bool { return a.raft != all[0].raft })
}

// groupByCluster groups the hosts that answered by their Raft state. The cluster with the most hosts is
// first.
func (o *Observer) groupByCluster(all []listAnswer) []rivalCluster {
	found := map[raftState]*rivalCluster{}
	for _, a := range all {
		if found[a.raft] == nil {
			found[a.raft] = &rivalCluster{membership.Cluster{ID: ID(a.raft.cluster), Leader: ID(a.raft.leader)}, a.quorumList}
		}
		found[a.raft].Hosts = append(found[a.raft].Hosts, o.hostOfAnswer(a))
	}
	var out []rivalCluster
	for _, r := range found {
		slices.Sort(r.Hosts)
		r.Hosts = slices.Compact(r.Hosts)
		out = append(out, *r)
	}
	slices.SortFunc(out, func(a, b rivalCluster) int {
		return cmp.Or(cmp.Compare(len(b.Hosts), len(a.Hosts)), slices.Compare(a.Hosts, b.Hosts), cmp.Compare(a.Leader, b.Leader))
	})
	return out
}

// hostOfAnswer names the host behind an endpoint, or returns the endpoint. It tries the endpoint's address
// first, because a copied member may still have the peer address of the original.
func (o *Observer) hostOfAnswer(a listAnswer) string {
	if u, err := url.Parse(a.endpoint); err == nil {
		if host := o.hostOf(u.Hostname()); host != "" {
			return host
		}
	}
	if a.member != nil {
		return cmp.Or(o.hostOfURLs(a.member.PeerURLs), a.endpoint)
	}
	return a.endpoint
}

// splitObservation returns an Observation whose Error says that several clusters answer, and on which hosts.
func splitObservation(at time.Time, all []rivalCluster) Observation {
	ob, parts := Observation{At: at, Reached: map[string]string{}}, []string{}
	for _, r := range all {
		ob.Clusters = append(ob.Clusters, r.Cluster)
		parts = append(parts, "one on "+strings.Join(r.Hosts, ", "))
	}
	ob.Error = fmt.Sprintf("%d clusters answer, and each accepts writes: %s", len(all), strings.Join(parts, "; "))
	return ob
}

// Split names the clusters if more than one answers, and otherwise returns "". It is cheaper
// than Observe, because it asks only the endpoints.
func (o *Observer) Split(ctx context.Context) string {
	ctx = o.cfg.WithLogin(ctx)
	t, err := o.cfg.TLS()
	if err != nil {
		return "" // the caller's own request fails with this error
	}
	open := o.connect(ctx, t, o.cfg.Endpoints)
	defer open.close()
	_, waitAll := o.listMembers(ctx, open, &Observation{})
	if rivals := o.detectSplit(ctx, t, waitAll()); rivals != nil {
		return splitObservation(time.Time{}, rivals).Error
	}
	return ""
}

// recordUnmatched records the endpoints that lead to none of the observed members.
func (o *Observer) recordUnmatched(ob *Observation, answers []listAnswer) {
	if ob.Error != "" && len(ob.Clusters) == 0 {
		return // without a quorum every endpoint is in Troubles
	}
	urls, ids := slices.Collect(maps.Values(ob.Reached)), map[string]bool{}
	for _, m := range ob.Members {
		urls, ids[m.ID] = append(urls, m.ClientURLs...), true
	}
	for _, a := range answers {
		listed := ids[ID(a.id)] && (len(ob.Clusters) > 0 || ID(a.raft.cluster) == ob.ClusterID)
		switch {
		case listed:
		case a.isRunning():
			ob.Strays = append(ob.Strays, o.hostOfAnswer(a))
			ob.Unmatched = append(ob.Unmatched, Trouble{Subject: a.endpoint,
				What: fmt.Sprintf("member %s of cluster %s answers there, but the quorum does not list it", ID(a.id), ID(a.raft.cluster)),
				Next: "find out which side has the right data, and stop the other (docs/reference/refusals.md#many-clusters)"})
		case a.err != nil && !slices.Contains(urls, a.endpoint):
			ob.Unmatched = append(ob.Unmatched, newTrouble(a.endpoint, a.endpoint, a.err))
		}
	}
	slices.Sort(ob.Strays)
	ob.Strays = slices.Compact(ob.Strays)
}

// isRunning reports whether an etcd answered, with or without a quorum, and did not stop
// meanwhile. A member that was just removed does stop.
func (a listAnswer) isRunning() bool {
	noQuorum := []error{context.DeadlineExceeded, rpctypes.ErrTimeout, rpctypes.ErrNoLeader}
	return a.localList != nil && (a.err == nil || slices.ContainsFunc(noQuorum, func(e error) bool { return errors.Is(a.err, e) }))
}
