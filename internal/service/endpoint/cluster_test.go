package endpoint

import (
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestRejectOtherClusters: if several clusters answer, only the voters of one get requests.
func TestRejectOtherClusters(t *testing.T) {
	of := func(cluster, id, leader uint64, members ...uint64) voterCheck {
		s := voterCheck{voter: &voterConn{id: id}, clusterID: cluster, leader: leader}
		for _, m := range members {
			s.members = append(s.members, &pb.Member{ID: m})
		}
		return s
	}
	three := []voterCheck{of(7, 1, 2, 1, 2, 3), of(7, 2, 2, 1, 2, 3), of(7, 3, 2, 1, 2, 3)}
	alone := of(7, 9, 9, 9) // removed, and forced to begin alone
	for _, c := range []struct {
		why    string
		last   clusterIdentity
		sights []voterCheck
		want   []uint64
	}{
		{"one cluster", clusterIdentity{}, three, []uint64{1, 2, 3}},
		{"the bigger one, at first", clusterIdentity{}, append([]voterCheck{alone}, three...), []uint64{1, 2, 3}},
		{"the others are away, and it was never led to", clusterIdentity{7, []uint64{1, 2, 3}}, []voterCheck{alone}, nil},
		{"the only one there is, at first", clusterIdentity{}, []voterCheck{alone}, []uint64{9}},
		{"a reset on a voter that is known", clusterIdentity{7, []uint64{1, 2, 9}}, []voterCheck{alone}, []uint64{9}},
		{"a restored datastore", clusterIdentity{6, []uint64{1, 2, 3}}, []voterCheck{alone}, []uint64{9}},
		{"all votes moved on while this host was asleep", clusterIdentity{7, []uint64{11, 12, 13}}, three, []uint64{1, 2, 3}},
		{"two that are equally big", clusterIdentity{}, []voterCheck{alone, of(7, 8, 8, 8)}, nil},
		{"a leader that two of them see and one does not yet", clusterIdentity{}, []voterCheck{of(7, 1, 3, 1, 2, 3), of(7, 2, 2, 1, 2, 3)}, []uint64{1, 2}},
	} {
		g := &router{lastCluster: c.last}
		sights := slices.Clone(c.sights)
		g.rejectOtherClusters(sights)
		var left []uint64
		for _, s := range sights {
			if s.isHealthy() {
				left = append(left, s.voter.id)
			}
		}
		if !slices.Equal(left, c.want) {
			t.Errorf("%s: led to %v, want %v", c.why, left, c.want)
		}
	}
}
