package endpoint

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"suffrage/internal/base/rtt"
	"suffrage/membership/etcd"
)

// voterCheck is the result of one check of a voter.
type voterCheck struct {
	voter     *voterConn
	clusterID uint64
	leader    uint64
	members   []*pb.Member
	leaving   map[uint64]bool // IDs of the members whose removal is requested
	err       error           // why the voter must get no requests
}

// isHealthy reports whether the voter may get requests.
func (c voterCheck) isHealthy() bool { return c.err == nil }

// isLeaving reports whether the voter's removal from the cluster is requested.
func (c voterCheck) isLeaving() bool { return c.leaving[c.voter.id] }

// findMember returns the member with this ID from the voter's member list, or nil if it is not listed.
func (c voterCheck) findMember(id uint64) *pb.Member {
	if i := slices.IndexFunc(c.members, func(m *pb.Member) bool { return m.ID == id }); i >= 0 {
		return c.members[i]
	}
	return nil
}

// checkVoter asks a voter for its status, the member list and the requested removals. The member list is
// read through a quorum, which proves that the voter can serve. The removals are read after it, so they are
// at least as new. The first check also fills in v's ID and label.
func (e *Endpoint) checkVoter(ctx context.Context, v *voterConn) voterCheck {
	ctx, cancel := rtt.WithTimeout(ctx, e.o.Etcd.Timeout.Std(), rtt.Connect+2*rtt.Request+rtt.Quorum)
	defer cancel()
	c := voterCheck{voter: v}
	c.err = func() error {
		status, err := e.fetchStatus(ctx, v)
		if err != nil {
			return err
		}
		list, err := pb.NewClusterClient(v.conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
		if err != nil {
			return err
		}
		id := list.Header.GetMemberId()
		c.clusterID = list.Header.GetClusterId()
		c.leader = status.Leader
		c.members = list.Members
		m := c.findMember(id)
		switch {
		case v.id != 0 && v.id != id: // requests read the ID of a routed voter, so it must not change
			return fmt.Errorf("member %s answers there, not %s", etcd.ID(id), etcd.ID(v.id))
		case m == nil || m.IsLearner:
			return fmt.Errorf("it is not a voter")
		case c.findMember(c.leader) == nil:
			return fmt.Errorf("it has no leader")
		}
		if v.id == 0 {
			v.id, v.label = id, memberLabel(m)
		}
		c.leaving, err = etcd.Leaving(ctx, pb.NewKVClient(v.conn))
		return err
	}()
	return c
}

// fetchStatus asks a voter for its status. Its timeout allows only the round trips that this needs. So slow
// links elsewhere in the fleet hardly delay the move away from a voter that has frozen.
func (e *Endpoint) fetchStatus(ctx context.Context, v *voterConn) (*pb.StatusResponse, error) {
	trips := rtt.Request
	if v.conn.GetState() != connectivity.Ready {
		trips += rtt.Connect
	}
	ctx, cancel := rtt.WithTimeout(ctx, e.o.Etcd.Timeout.Std(), trips)
	defer cancel()
	return pb.NewMaintenanceClient(v.conn).Status(ctx, &pb.StatusRequest{})
}

// memberLabel returns the member's name, or its ID if it has no name yet.
func memberLabel(m *pb.Member) string {
	return cmp.Or(m.Name, etcd.ID(m.ID))
}

// checkURLs connects to the voters at these URLs, checks them in parallel, and waits for all results. It
// skips a malformed URL. The caller must retire the connections that it does not use.
func (e *Endpoint) checkURLs(ctx context.Context, urls []string) []voterCheck {
	out := make([]voterCheck, len(urls))
	var all sync.WaitGroup
	for i, u := range urls {
		v, err := e.prepareConnection(u)
		if err != nil { // the URL is malformed
			out[i] = voterCheck{err: err}
			continue
		}
		all.Go(func() { out[i] = e.checkVoter(ctx, v) })
	}
	all.Wait()
	return slices.DeleteFunc(out, func(c voterCheck) bool { return c.voter == nil })
}

// prepareConnection returns a voterConn for a client URL. gRPC connects only at its first use.
func (e *Endpoint) prepareConnection(to string) (*voterConn, error) {
	u, err := url.Parse(to)
	if err != nil {
		return nil, fmt.Errorf("endpoint: %q is no client URL: %w", to, err)
	}
	var creds credentials.TransportCredentials = insecure.NewCredentials()
	if u.Scheme == "https" {
		creds = e.o.Etcd.Credentials()
	}
	reconnect := grpc.ConnectParams{
		Backoff:           backoff.DefaultConfig,
		MinConnectTimeout: e.o.Etcd.Timeout.Std() + rtt.Connect.Duration(),
	}
	reconnect.Backoff.BaseDelay = 100 * time.Millisecond
	reconnect.Backoff.MaxDelay = time.Second
	conn, err := grpc.NewClient("passthrough:///"+u.Host, append(e.o.Etcd.LoginOptions(),
		grpc.WithTransportCredentials(creds),
		grpc.WithDisableServiceConfig(), grpc.WithIdleTimeout(0), grpc.WithNoProxy(), grpc.WithContextDialer(rtt.Dial),
		grpc.WithConnectParams(reconnect),
		// The checks find a silent voter sooner than these pings. etcd allows at most one ping in 5 s.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse), grpc.MaxCallSendMsgSize(maxResponse)))...)
	if err != nil {
		return nil, fmt.Errorf("endpoint: connect to %s: %w", to, err)
	}
	return newVoterConn(to, conn), nil
}
