package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"

	"suffrage/internal/base/reuse"
	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// steadyCluster is a healthy cluster as a full observation found it, with that observation's connections. A routine
// observation only confirms it, for a fraction of the bytes. It never reports a failure: at any doubt a full
// observation follows on new connections, and finds the reason.
type steadyCluster struct {
	observer *Observer
	raft     raftState
	members  []*pb.Member
	reached  map[string]string // as in Observation
	conns    map[string]*Conn  // by endpoint
	memberAt map[string]uint64 // by endpoint
}

// steadyKey is the key of the steadyCluster in package reuse.
type steadyKey struct{}

var errNotSteady = errors.New("etcd: the cluster has changed")

// Close closes all connections.
func (s *steadyCluster) Close() (err error) {
	for _, conn := range s.conns {
		err = errors.Join(err, conn.grpc.Close())
	}
	return err
}

// isSteady reports whether all members are voters that respond at their own endpoints, and nothing else is wrong.
func (ob Observation) isSteady() bool {
	return ob.Error == "" && len(ob.Troubles)+len(ob.Alarms)+len(ob.Strays)+len(ob.Shared) == 0 &&
		!slices.ContainsFunc(ob.Members, func(m membership.Member) bool { return m.Learner || !m.Responding })
}

// keepIfSteady keeps a steady cluster for the next observation, if ctx allows that. It takes the connections that
// it keeps out of open.
func (o *Observer) keepIfSteady(ctx context.Context, t *tls.Config, ob Observation, open connections, answers []listAnswer) {
	if !reuse.IsAllowed(ctx) || o.pool != nil || !ob.isSteady() {
		return
	}
	s := &steadyCluster{observer: o, reached: ob.Reached, conns: map[string]*Conn{}, memberAt: map[string]uint64{}}
	for _, a := range answers {
		if c := open[a.endpoint]; c != nil && a.err == nil {
			s.raft, s.members = a.raft, a.quorumList
			s.conns[a.endpoint], s.memberAt[a.endpoint] = c.conn, a.id
			delete(open, a.endpoint)
		}
	}
	for _, m := range s.members { // the settings need not list every voter
		endpoint := s.reached[ID(m.ID)]
		if s.conns[endpoint] != nil {
			continue
		}
		if conn, err := dialShared(endpoint, t, o.cfg.Timeout.Std()); err == nil {
			s.conns[endpoint], s.memberAt[endpoint] = conn, m.ID
		}
	}
	reuse.Keep(ctx, steadyKey{}, s)
}

// observeOrConfirm fills in ob: from the cluster that was kept if that is still steady, and otherwise fully.
func (o *Observer) observeOrConfirm(ctx context.Context, t *tls.Config, ob *Observation) {
	if s, ok := reuse.Take(ctx, steadyKey{}).(*steadyCluster); ok {
		if s.observer == o && s.confirm(ctx, t, ob) == nil {
			reuse.Keep(ctx, steadyKey{}, s)
			return
		}
		// Close it last, because etcd counts a cancelled write check as a failed proposal.
		defer s.Close() //nolint:errcheck // it has only connections
	}
	o.observeFully(ctx, t, ob)
}

// confirm checks all endpoints at once, and stops at the first doubt. It fills in ob only if there is none.
func (s *steadyCluster) confirm(ctx context.Context, t *tls.Config, ob *Observation) error {
	for _, conn := range s.conns {
		if !conn.isReusable(t) {
			return errNotSteady
		}
	}
	all, untilDoubt := errgroup.WithContext(ctx)
	inspections := make(chan inspection, len(s.conns))
	for endpoint, conn := range s.conns {
		checked := make(chan error, 1)
		go func() { checked <- s.observer.checkQuorum(ctx, nil, conn) }()
		all.Go(func() error {
			l, err := s.confirmVoter(untilDoubt, conn, checked)
			if err == nil && s.reached[l.member.ID] == endpoint {
				inspections <- l
			}
			return err
		})
	}
	var silent []listAnswer
	all.Go(func() (err error) {
		silent, err = s.confirmOthersSilent(untilDoubt, t)
		return err
	})
	if err := all.Wait(); err != nil || len(inspections) != len(s.members) {
		return cmp.Or(err, errNotSteady)
	}
	ob.ClusterID = ID(s.raft.cluster)
	for range s.members {
		ob.addInspection(<-inspections)
	}
	s.observer.recordUnmatched(ob, silent)
	return nil
}

// confirmVoter checks that the same voter still reaches a quorum, under the same leader and with the same members.
// Its timeout is short, because the full observation of a voter that hangs has yet to follow.
func (s *steadyCluster) confirmVoter(ctx context.Context, conn *Conn, quorumChecked <-chan error) (inspection, error) {
	o, id := s.observer, s.memberAt[conn.Endpoint]
	ctx, cancel := rtt.WithTimeout(ctx, o.cfg.Timeout.Std()/8, rtt.Quorum)
	defer cancel()
	select {
	case <-ctx.Done():
		return inspection{}, ctx.Err()
	case err := <-quorumChecked: // that has also brought the voter's own list up to date
		if err != nil {
			return inspection{}, err
		}
	}
	var status *pb.StatusResponse
	var statusErr error
	var asking sync.WaitGroup
	asking.Go(func() { status, statusErr = conn.fetchStatus(ctx, id) })
	list, err := conn.cluster().MemberList(ctx, &pb.MemberListRequest{})
	asking.Wait()
	if err := cmp.Or(err, statusErr); err != nil {
		return inspection{}, err
	}
	self := slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.ID == id })
	sameRaft := status.Header.GetClusterId() == s.raft.cluster && status.Leader == s.raft.leader && status.RaftTerm == s.raft.term
	sameMembers := slices.EqualFunc(list.Members, s.members, func(a, b *pb.Member) bool { return a.String() == b.String() })
	if self < 0 || !sameRaft || !sameMembers || len(status.Errors) > 0 {
		return inspection{}, errNotSteady
	}
	l := o.newInspection(list.Members[self])
	l.recordStatus(status)
	l.url, l.member.Opinion, l.member.Responding = conn.Endpoint, summarizeMembers(list.Members), true
	return l, nil
}

// confirmOthersSilent checks that no etcd has appeared at the other endpoints, such as a second cluster on a standby.
func (s *steadyCluster) confirmOthersSilent(ctx context.Context, t *tls.Config) ([]listAnswer, error) {
	o := s.observer
	ctx, cancel := o.withMemberTimeout(ctx)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(o.cfg.Endpoints), func(e string) bool { return s.conns[e] != nil })
	open := o.connect(ctx, t, others)
	defer open.close()
	answers, all := open.fetchLists(ctx, others), make([]listAnswer, len(others))
	for range others {
		a := <-answers
		if a.localList != nil {
			return nil, errNotSteady
		}
		all[a.index] = a
	}
	return all, nil
}
