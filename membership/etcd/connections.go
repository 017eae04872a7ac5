package etcd

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/status"

	"suffrage/internal/base/rtt"
)

// connections are the connections of one observation, by endpoint. Listing the members and inspecting each
// one share them, because a new one costs three round trips, and a read through a quorum up to five.
type connections map[string]*connection

// connection is a Conn with one read through a quorum, which starts as soon as it is connected.
type connection struct {
	conn    *Conn // nil after dialErr
	dialErr error
	pooled  bool // conn stays open after the observation

	readDone chan struct{} // closed once readErr is set
	readErr  error
}

// connect begins to connect to all endpoints. Close the result.
func (o *Observer) connect(ctx context.Context, t *tls.Config, endpoints []string) connections {
	all := connections{}
	for _, endpoint := range endpoints {
		if all[endpoint] != nil {
			continue
		}
		c := &connection{conn: o.pool.get(endpoint), readDone: make(chan struct{})}
		all[endpoint] = c
		if c.pooled = c.conn != nil; !c.pooled {
			c.conn, c.dialErr = dialShared(endpoint, t, o.cfg.Timeout.Std())
		}
		if c.dialErr != nil {
			continue
		}
		go func() {
			defer close(c.readDone)
			c.readErr = readCheck(ctx, c.conn)
		}()
	}
	return all
}

// dialShared prepares a connection that its users' Close leaves open.
func dialShared(endpoint string, t *tls.Config, timeout time.Duration) (*Conn, error) {
	conn, err := newConn(endpoint, t, fixedWindows...)
	if err == nil {
		conn.timeout, conn.shared = timeout, true
	}
	return conn, err
}

// close closes all connections that do not belong to a Pool.
func (all connections) close() {
	for _, c := range all {
		if c.conn != nil && !c.pooled {
			c.conn.grpc.Close()
		}
	}
}

// fetchStatus asks the member with this ID for its status at a URL. It reuses the open connection, and makes
// a new one if that is missing or broken.
func (all connections) fetchStatus(ctx context.Context, t *tls.Config, url string, id uint64) (*Conn, *pb.StatusResponse, error) {
	c := all[url]
	if c == nil || c.conn == nil || c.conn.isBroken() {
		return dialMemberStatus(ctx, t, url, id)
	}
	s, err := c.conn.fetchStatus(ctx, id)
	return c.conn, s, err
}

// readCheck checks that a member serves a read through a quorum. It reuses the read that the connection has
// made or is making. It repeats a failed one, because an election may have ended since.
func (all connections) readCheck(ctx context.Context, conn *Conn) error {
	c := all[conn.Endpoint]
	if c == nil || c.conn != conn {
		return readCheck(ctx, conn)
	}
	select {
	case <-c.readDone:
		if c.readErr != nil {
			return readCheck(ctx, conn)
		}
	default:
	}
	return c.waitRead(ctx)
}

// waitRead returns the result of the connection's read through a quorum.
func (c *connection) waitRead(ctx context.Context) error {
	select {
	case <-c.readDone:
		return c.readErr
	case <-ctx.Done():
		return c.conn.wrapError("read through a quorum", status.FromContextError(ctx.Err()).Err())
	}
}

// newClientDialer returns the dial function of a long-lived client. The kernel ends a connection whose data
// stay unacknowledged for the timeout and a few round trips. gRPC would allow only the timeout, and on a
// slow link one lost packet takes longer to recover.
func newClientDialer(timeout time.Duration) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := rtt.Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		raw, err := conn.(*net.TCPConn).SyscallConn()
		if err != nil {
			return conn, nil // gRPC sets its own limit
		}
		limit := timeout + rtt.Quorum.Duration()
		_ = raw.Control(func(fd uintptr) { // without the option, gRPC's keepalive ends the connection
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
		})
		return rtt.Watch(conn.(*net.TCPConn)), nil // gRPC would overwrite the option on a plain *net.TCPConn
	}
}
