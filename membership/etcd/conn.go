package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"suffrage/internal/base/rtt"
	"suffrage/internal/base/tcpinfo"
)

// connStage is how far a connection got. A frozen process still accepts TCP connections.
type connStage int

const (
	dialing connStage = iota
	connected
	secured
)

// Conn is one connection to one endpoint, made for one purpose. It is plain
// gRPC rather than etcd's client because that one retries on its own and drops
// the reason why a connection could not be made.
type Conn struct {
	Endpoint string

	grpc  *grpc.ClientConn
	mu    sync.Mutex
	stage connStage
	err   error // why the connection failed, with its type kept

	handshaking atomic.Pointer[tls.Conn] // nil before and after the TLS handshake

	tls     *tls.Config
	created time.Time
	expires time.Time // when the first of its certificates does; zero without a handshake

	member uint64 // the only one that may answer Ping; 0 for any
	// timeout limits each request on a LAN; 0 leaves that to the caller.
	timeout time.Duration
	// shared is true if an observation or a Pool owns the connection. Close does nothing then.
	shared bool
	// account is from the context of a request: see Config.WithLogin.
	account atomic.Pointer[account]
}

// Dial prepares a connection; it is made by the first call. t is used for https.
func Dial(endpoint string, t *tls.Config) (*Conn, error) { return newConn(endpoint, t) }

// fixedWindows turn off gRPC's estimate of the bandwidth, which sends a ping after nearly every answer. The size is
// the most that the estimate would reach.
var fixedWindows = []grpc.DialOption{grpc.WithStaticStreamWindowSize(16 << 20), grpc.WithStaticConnWindowSize(16 << 20)}

// newConn is Dial with more options for gRPC.
func newConn(endpoint string, t *tls.Config, options ...grpc.DialOption) (*Conn, error) {
	u, err := parseEndpoint(endpoint)
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	c := &Conn{Endpoint: endpoint, tls: t, created: time.Now()}
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		nc, err := c.dial(ctx, u.Host, u.Hostname(), u.Scheme == "https", t)
		if err != nil {
			c.recordError(err)
			return nil, err
		}
		return &recordingConn{Conn: nc, c: c}, nil
	}
	// TLS is spoken by the dialer, so that its errors keep their types.
	c.grpc, err = grpc.NewClient("passthrough:///"+u.Host, append([]grpc.DialOption{grpc.WithContextDialer(dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(), grpc.WithIdleTimeout(0), grpc.WithUnaryInterceptor(c.invoke)}, options...)...)
	if err != nil {
		return nil, fmt.Errorf("etcd: connect to %s: %w", endpoint, err)
	}
	return c, nil
}

// invoke sends one request within the connection's timeout.
func (c *Conn) invoke(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, send grpc.UnaryInvoker, opts ...grpc.CallOption) (err error) {
	defer func() {
		if err == nil {
			rtt.Progress(ctx)
		}
	}()
	if c.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = rtt.WithTimeout(ctx, c.timeout, rtt.Connect+rtt.Quorum)
		defer cancel()
	}
	if a, ok := ctx.Value(accountKey{}).(*account); ok {
		c.account.Store(a)
	}
	if a := c.account.Load(); a != nil {
		return a.invoke(ctx, method, req, reply, cc, send, opts...)
	}
	return send(ctx, method, req, reply, cc, opts...)
}

// dial opens the TCP connection, adds TLS if secure is true, and records how far it got.
func (c *Conn) dial(ctx context.Context, addr, name string, secure bool, t *tls.Config) (net.Conn, error) {
	nc, err := rtt.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	c.recordStage(connected)
	if !secure {
		return nc, nil
	}
	t = t.Clone()
	t.ServerName = name
	tc := tls.Client(nc, t)
	c.handshaking.Store(tc)
	defer c.handshaking.Store(nil)
	if err := tc.HandshakeContext(ctx); err != nil {
		nc.Close()
		return nil, err
	}
	c.recordStage(secured)
	c.recordExpiry(tc.ConnectionState())
	return tc, nil
}

// recordStage records that the connection got at least this far.
func (c *Conn) recordStage(s connStage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stage = max(c.stage, s)
}

// recordError keeps the connection's first error, because later ones only follow from it.
func (c *Conn) recordError(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
}

// isBroken reports whether the connection could not be made, or has ended.
func (c *Conn) isBroken() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err != nil
}

// Close ends the connection and everything that waits on it.
func (c *Conn) Close() error {
	if c.shared {
		return nil
	}
	return c.grpc.Close()
}

func (c *Conn) kv() pb.KVClient                   { return pb.NewKVClient(c.grpc) }
func (c *Conn) cluster() pb.ClusterClient         { return pb.NewClusterClient(c.grpc) }
func (c *Conn) maintenance() pb.MaintenanceClient { return pb.NewMaintenanceClient(c.grpc) }

// recordingConn records why reading from a connection ended. With TLS 1.3, only a read shows that the server
// wanted a client certificate.
type recordingConn struct {
	net.Conn
	c *Conn
}

func (w *recordingConn) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if err != nil && !errors.Is(err, net.ErrClosed) && !errors.Is(err, os.ErrDeadlineExceeded) {
		if errors.Is(err, io.EOF) {
			err = errHungUp
		}
		w.c.recordError(err)
	}
	return n, err
}

// Write tries one read after a failed write, to get the server's TLS alert. gRPC would close the connection
// at once and leave it unread.
func (w *recordingConn) Write(p []byte) (int, error) {
	n, err := w.Conn.Write(p)
	if err != nil && !errors.Is(err, net.ErrClosed) {
		if w.Conn.SetReadDeadline(time.Now().Add(alertTimeout)) == nil {
			_, _ = w.Read(make([]byte, 1))
		}
		w.c.recordError(err)
	}
	return n, err
}

// alertTimeout limits that read. The alert has usually arrived already.
const alertTimeout = 100 * time.Millisecond

var errHungUp = errors.New("the connection was closed by the other end")

// CallError is a call to one endpoint that did not succeed.
type CallError struct {
	Op       string // what was asked, such as "status"
	Endpoint string
	Err      error
	// Accepted is true if at least the TCP connection was established.
	Accepted bool

	stuck bool // the network does not carry the TLS handshake
}

func (e *CallError) Error() string { return fmt.Sprintf("etcd: %s of %s: %v", e.Op, e.Endpoint, e.Err) }
func (e *CallError) Unwrap() error { return e.Err }

// wrapError turns an error of gRPC into a CallError, and leaves nil as it is. If the connection itself
// failed, it reports that cause.
func (c *Conn) wrapError(op string, err error) error {
	if err == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := &CallError{Op: op, Endpoint: c.Endpoint, Err: rpctypes.Error(err), Accepted: c.stage >= connected}
	if tc := c.handshaking.Load(); tc != nil {
		info, _ := tcpinfo.Read(tc)
		e.stuck = info.IsStuck()
	}
	// A refusal by etcd itself (no leader, no space) may carry these codes too,
	// and comes over a connection that works.
	code := status.Code(err)
	if code == codes.Unknown && status.Convert(err).Message() == context.DeadlineExceeded.Error() { // etcd 3.4
		code = codes.DeadlineExceeded
	}
	if c.err != nil && (code == codes.Unavailable || code == codes.DeadlineExceeded) {
		e.Err = c.err
	} else if code == codes.DeadlineExceeded {
		e.Err = context.DeadlineExceeded
	}
	return e
}

// Ping reads a key that need not exist from the member's own store: one round
// trip, no quorum, no write. A refusal by etcd's authentication is an answer too.
func (c *Conn) Ping(ctx context.Context) error {
	r, err := c.kv().Range(ctx, &pb.RangeRequest{Key: []byte(checkKey), Serializable: true, CountOnly: true})
	if err != nil && isAuthRefusal(err) {
		return nil
	}
	if err == nil && c.member != 0 && r.Header.GetMemberId() != c.member {
		return ErrOtherMember
	}
	return c.wrapError("read", err)
}

// ErrOtherMember means that gRPC has reconnected, and the connection leads to another member now.
var ErrOtherMember = errors.New("etcd: another member answers")
