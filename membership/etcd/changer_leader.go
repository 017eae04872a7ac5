package etcd

import (
	"cmp"
	"context"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// MoveLeader hands leadership to a voter that answers. The call goes to the leader's own endpoint and returns once it has moved.
// unheld is the result of Hold.
func (c *Changer) MoveLeader(ctx context.Context, to string) (unheld string, err error) {
	s, err := c.prepareChange(ctx, "move leader", to)
	if err != nil {
		return "", err
	}
	return c.moveLeader(ctx, s, to)
}

// PrepareMoveLeader observes the cluster as MoveLeader does, while the caller still chooses the next leader.
// Call move at once, because it relies on that observation.
func (c *Changer) PrepareMoveLeader(ctx context.Context) (move func(to string) (unheld string, err error), err error) {
	s, err := c.prepareChange(ctx, "move leader", "to another voter")
	if err != nil {
		return nil, err
	}
	return func(to string) (string, error) {
		s.subject = to
		return c.moveLeader(ctx, s, to)
	}, nil
}

// moveLeader checks that the target is a voter that answers, and tells the leader to hand over to it.
func (c *Changer) moveLeader(ctx context.Context, s pendingChange, to string) (unheld string, err error) {
	m, listed := findMember(s.Members, to)
	number, parseErr := strconv.ParseUint(to, 16, 64)
	switch {
	case !listed || parseErr != nil:
		return "", s.reject(rpctypes.ErrMemberNotFound, "", false)
	case m.Learner:
		return "", s.reject(rpctypes.ErrBadLeaderTransferee, "it is a learner", false)
	case s.leader.ID == to:
		return "", nil
	case !m.Responding:
		return "", s.reject(ErrSilent, m.Label()+" ("+m.Error+")", true)
	}

	// The connection comes first, because clients wait during the hold.
	conn, err := c.connectLeader(ctx, s)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	ctx, endHold := context.WithCancel(ctx)
	defer endHold()
	if c.Hold != nil {
		unheld = c.Hold(ctx, s.servingHosts())
	}
	return unheld, c.send(ctx, conn, s, func(ctx context.Context, conn *Conn) error {
		_, err := conn.maintenance().MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: number})
		return err
	})
}

// servingHosts returns the hosts of the voters that answer. A voter without a known host stands for itself.
func (s pendingChange) servingHosts() (hosts []string) {
	for _, m := range s.Members {
		if m.Responding && !m.Learner {
			hosts = append(hosts, cmp.Or(m.Host, m.Label()))
		}
	}
	return hosts
}
