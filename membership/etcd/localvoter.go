package etcd

import (
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/base/poll"
)

const (
	// settleTime lets etcd propose the requests that it had received before a hold. The flush could overtake them.
	settleTime = 20 * time.Millisecond
	// leaderPollInterval is short, because clients wait meanwhile. etcd's own call notices a move only at its next heartbeat.
	leaderPollInterval = 10 * time.Millisecond
)

// LocalVoter is a connection to this host's member, for the time of one leader move.
type LocalVoter struct {
	// LeaderAddress is the peer address of the member that led when the connection was made.
	LeaderAddress string

	conn           *Conn
	member, leader uint64
}

// DialLocalVoter connects to the member at this endpoint. The caller closes it.
func DialLocalVoter(ctx context.Context, cfg Config, endpoint string) (*LocalVoter, error) {
	t, err := cfg.TLS()
	if err != nil {
		return nil, err
	}
	conn, status, err := dialStatus(cfg.WithLogin(ctx), t, endpoint)
	if err != nil {
		return nil, err
	}
	list, err := conn.cluster().MemberList(ctx, &pb.MemberListRequest{})
	i := slices.IndexFunc(list.GetMembers(), func(m *pb.Member) bool { return m.ID == status.Leader && len(m.PeerURLs) > 0 })
	if err = conn.wrapError("member list", err); err == nil && i < 0 {
		err = fmt.Errorf("etcd: the member at %s has no leader", endpoint)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &LocalVoter{hostname(list.Members[i].PeerURLs[0]), conn, status.Header.GetMemberId(), status.Leader}, nil
}

// Flush returns once the leader has all proposals that this member has forwarded. It writes after them, and changes no key.
func (v *LocalVoter) Flush(ctx context.Context) error {
	poll.Sleep(ctx, settleTime)
	return writeCheck(ctx, v.conn)
}

// AwaitNewLeader returns once this member follows another leader or leads itself. It also returns if the member does not answer.
func (v *LocalVoter) AwaitNewLeader(ctx context.Context) {
	for poll.Sleep(ctx, leaderPollInterval) {
		status, err := v.conn.fetchStatus(ctx, v.member)
		if err != nil || status.Leader != 0 && status.Leader != v.leader {
			return
		}
	}
}

// Close ends the connection.
func (v *LocalVoter) Close() error { return v.conn.Close() }
