package etcd

import (
	"context"
	"slices"
	"strconv"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// Recheck keeps a connection to each member, so that it can ask them again in one or two round trips.
// Observe needs about ten, which is seconds on a slow link.
type Recheck struct {
	members []membership.Member
	conns   []*Conn // nil for a member that did not answer
}

// PrepareRecheck observes once and connects to the members that answer. Close the result.
func (o *Observer) PrepareRecheck(ctx context.Context) *Recheck {
	ob := o.Observe(ctx)
	r := &Recheck{members: ob.Members, conns: make([]*Conn, len(ob.Members))}
	t, _ := o.cfg.TLS() // without it Observe has found no members
	ctx, cancel := rtt.WithTimeout(o.cfg.WithLogin(ctx), o.cfg.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	var all sync.WaitGroup
	for i, m := range ob.Members {
		if id, err := strconv.ParseUint(m.ID, 16, 64); err == nil && ob.Reached[m.ID] != "" {
			all.Go(func() {
				if conn, _, err := dialMemberStatus(ctx, t, ob.Reached[m.ID], id); err == nil {
					conn.timeout, r.conns[i] = o.cfg.Timeout.Std(), conn
				}
			})
		}
	}
	all.Wait()
	return r
}

// Members asks the observed members again, and updates only Responding and Leader. A voter responds if it
// serves a linearizable read.
func (r *Recheck) Members(ctx context.Context) []membership.Member {
	members := slices.Clone(r.members)
	var all sync.WaitGroup
	for i, conn := range r.conns {
		m := &members[i]
		m.Responding, m.Leader = false, ""
		if conn == nil {
			continue
		}
		all.Go(func() {
			read := make(chan error, 1)
			go func() { read <- readCheck(ctx, conn) }()
			s, err := conn.maintenance().Status(ctx, &pb.StatusRequest{})
			servesReads := <-read == nil
			m.Responding = err == nil && (servesReads || m.Learner)
			if m.Responding && s.Leader != 0 {
				m.Leader = ID(s.Leader)
			}
		})
	}
	all.Wait()
	return members
}

// Close ends the connections.
func (r *Recheck) Close() {
	for _, conn := range r.conns {
		if conn != nil {
			conn.Close()
		}
	}
}
