package etcd

import (
	"context"
	"fmt"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/membership"
)

// Defragment has one member rewrite its database file, and returns when it is done. Only ctx limits the
// wait. The member goes on after a timeout, and the request is never sent twice.
func Defragment(ctx context.Context, cfg Config, m membership.Member) error {
	t, err := cfg.TLS()
	if err != nil {
		return err
	}
	id, err := strconv.ParseUint(m.ID, 16, 64)
	if err != nil {
		return fmt.Errorf("etcd: member ID %q: %w", m.ID, err)
	}
	ctx = cfg.WithLogin(ctx)
	o, listed := NewObserver(cfg, Options{}), &pb.Member{ID: id, ClientURLs: m.ClientURLs}
	shared := o.newSharedEndpoints(ctx, t, []*pb.Member{listed})
	defer shared.close()
	conn, _, err := o.connectMember(ctx, t, nil, listed, shared)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.timeout = 0
	_, err = conn.maintenance().Defragment(ctx, &pb.DefragmentRequest{})
	return conn.wrapError("defragmentation", err)
}
