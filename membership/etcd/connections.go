package etcd

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/status"

	"suffrage/internal/rtt"
)

// connections are those of one observation, by endpoint. The member list and the look at a member
// share them, because a new one costs three round trips, and a read through a quorum up to five.
type connections map[string]*connection

// connection has a read through a quorum, which begins as soon as it stands.
type connection struct {
	conn    *Conn // nil after dialErr
	dialErr error
	pooled  bool // conn stays open after the observation

	read    chan struct{} // closed once readErr is set
	readErr error
}

// connect begins to connect to all endpoints. Close the result.
func (o *Observer) connect(ctx context.Context, t *tls.Config, endpoints []string) connections {
	all := connections{}
	for _, endpoint := range endpoints {
		if all[endpoint] != nil {
			continue
		}
		c := &connection{conn: o.pool.get(endpoint), read: make(chan struct{})}
		all[endpoint] = c
		if c.pooled = c.conn != nil; !c.pooled {
			c.conn, c.dialErr = dialShared(endpoint, t, o.cfg.Timeout.Std())
		}
		if c.dialErr != nil {
			continue
		}
		go func() {
			defer close(c.read)
			c.readErr = readCheck(ctx, c.conn)
		}()
	}
	return all
}

// dialShared prepares a connection that its users' Close leaves open.
func dialShared(endpoint string, t *tls.Config, timeout time.Duration) (*Conn, error) {
	conn, err := Dial(endpoint, t)
	if err == nil {
		conn.timeout, conn.shared = timeout, true
	}
	return conn, err
}

func (all connections) close() {
	for _, c := range all {
		if c.conn != nil && !c.pooled {
			c.conn.grpc.Close()
		}
	}
}

// statusOf is the function statusOf on the connection to the URL. It makes a new one if there is
// none, or if that one has failed.
func (all connections) statusOf(ctx context.Context, t *tls.Config, url string, id uint64) (*Conn, *pb.StatusResponse, error) {
	c := all[url]
	if c == nil || c.conn == nil || c.conn.broken() {
		return statusOf(ctx, t, url, id)
	}
	s, err := c.conn.statusOf(ctx, id)
	return c.conn, s, err
}

// readCheck is the function readCheck, but uses the read that the connection has made or is making.
// A read that has failed is repeated, because an election may have ended since.
func (all connections) readCheck(ctx context.Context, conn *Conn) error {
	c := all[conn.Endpoint]
	if c == nil || c.conn != conn {
		return readCheck(ctx, conn)
	}
	select {
	case <-c.read:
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
	case <-c.read:
		return c.readErr
	case <-ctx.Done():
		return c.conn.fail("read through a quorum", status.FromContextError(ctx.Err()).Err())
	}
}

// dialer connects a long-lived client. The kernel ends a connection whose data stay unacknowledged
// for the timeout and a few round trips. gRPC would allow only the timeout, and on a slow link one
// lost packet takes longer to recover.
func dialer(timeout time.Duration) func(context.Context, string) (net.Conn, error) {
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
