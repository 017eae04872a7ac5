package endpoint

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/serve"
	"suffrage/membership/etcd"
)

// clientHandshakeTimeout is longer than handshakeTimeout, because these clients come over a network.
const clientHandshakeTimeout = 5 * time.Second

// clientAddress is where clients with a prefix connect. The host's certificate names this address.
func (e *Endpoint) clientAddress() string {
	return netip.AddrPortFrom(e.o.Address, uint16(e.o.Config.ClientPort)).String()
}

// ownClientEndpoint returns the entry that announces this host's client port in etcd.
func (e *Endpoint) ownClientEndpoint() etcd.ClientEndpoint {
	return etcd.ClientEndpoint{
		Host:        e.o.Host,
		URL:         "https://" + e.clientAddress(),
		Certificate: string(identity.EncodeCertificates(e.o.TLS.ECDSA.Leaf)),
	}
}

// serveClients serves the clients with a prefix until the context ends, with gRPC and JSON on one port. As
// in etcd, an HTTP server owns the connections, because only a request shows which of the two its client
// speaks.
func (e *Endpoint) serveClients(ctx context.Context, l net.Listener) error {
	rpc := newPassthroughServer(func(_ any, s grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(s)
		p, _ := peer.FromContext(s.Context())
		return e.forwardScoped(p.AuthInfo.(credentials.TLSInfo).State, method, s)
	}, grpc.StatsHandler(pacer{}))
	defer rpc.Stop()
	requests, cut := context.WithCancel(context.WithoutCancel(ctx)) // the server does not end WebSockets
	defer cut()
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			rpc.ServeHTTP(w, withPacedBody(r))
		} else {
			e.serveHTTP(w, r)
		}
	})
	web := serve.NewServer(handler, serve.Options{
		Context:       requests,
		HeaderTimeout: retryTimeout,
		ReadTimeout:   serve.NoTimeout, // a watch has no end
		WriteTimeout:  serve.NoTimeout,
		IdleTimeout:   5 * time.Minute,
		MaxHeader:     maxHeaders,
		HTTP2:         &http.HTTP2Config{MaxConcurrentStreams: maxStreams, SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
		ErrorLog:      slog.NewLogLogger(e.o.Log.Handler(), slog.LevelWarn),
	})
	ctx, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	all.Go(func() { e.followGrants(ctx) })
	all.Go(func() { e.keepAnnounced(ctx) })
	limiter := &connLimiter{TransportCredentials: clientTLS{credentials.NewTLS(nil), e}, e: e}
	secure := newTLSListener(countedListener{l}, limiter)
	// The errors of Shutdown and Close are those of closing the listener.
	return e.runServer(ctx,
		func() error { return web.Serve(secure) },
		func() { _ = web.Shutdown(requests) },
		func() { _ = web.Close() })
}

// grantOf returns the grant of the key that a client has proven in its handshake. The rest of its
// certificate does not count, because the client signs that itself.
func (e *Endpoint) grantOf(ctx context.Context, client tls.ConnectionState) (*grant, error) {
	fingerprint, err := identity.FingerprintOf(client.PeerCertificates[0].PublicKey)
	if err != nil {
		return nil, err
	}
	ctx, cancel := rtt.WithTimeout(ctx, e.o.Etcd.Timeout.Std(), rtt.Quorum)
	defer cancel()
	return e.grants.find(ctx, fingerprint.String())
}

// clientTLS admits the keys of suffrage client add. gRPC's own TLS would refuse all but HTTP/2.
type clientTLS struct {
	credentials.TransportCredentials
	e *Endpoint
}

// ServerHandshake does the TLS handshake, which fails unless the client's key has a grant. It logs why a
// client was refused.
func (c clientTLS) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn := tls.Server(raw, &tls.Config{
		MinVersion: tls.VersionTLS12, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		NextProtos:     []string{"h2", "http/1.1"},
		GetCertificate: c.e.o.TLS.certificateFor,
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := c.e.grantOf(context.Background(), s)
			return err
		},
	})
	if err := conn.Handshake(); err != nil {
		if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) { // the client just went away
			from, _, _ := net.SplitHostPort(raw.RemoteAddr().String())
			c.e.logRefusal(fmt.Errorf("from %s: %w", from, err))
		}
		return nil, nil, err
	}
	return conn, credentials.TLSInfo{State: conn.ConnectionState()}, nil
}

// certificateFor chooses the certificate for a client with a prefix. That is the host's, because the client
// may trust only the CA. A client that cannot verify its Ed25519 key gets the self-signed ECDSA
// certificate. The CA signs only host keys, which are Ed25519.
func (f TLS) certificateFor(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	pair, _, err := f.loadFiles()
	if err == nil && pair.Leaf.PublicKeyAlgorithm == x509.Ed25519 && !slices.Contains(hello.SignatureSchemes, tls.Ed25519) {
		return &f.ECDSA, nil
	}
	return &pair, err
}

// tlsListener returns connections after their handshake, so the HTTP server sees only known clients.
type tlsListener struct {
	net.Listener
	accepted chan acceptResult
	closed   chan struct{}
}

// acceptResult is what one call of Accept returns.
type acceptResult struct {
	conn net.Conn
	err  error
}

// newTLSListener starts to accept connections from l. Each handshake has its own goroutine, so a slow
// client delays no other.
func newTLSListener(l net.Listener, handshaker credentials.TransportCredentials) *tlsListener {
	t := &tlsListener{Listener: l, accepted: make(chan acceptResult), closed: make(chan struct{})}
	go func() {
		for {
			if raw, err := l.Accept(); err == nil {
				go t.completeHandshake(raw, handshaker)
			} else if !t.deliver(acceptResult{err: err}) { // the server pauses, or closes the listener
				return
			}
		}
	}()
	return t
}

// completeHandshake does the TLS handshake of a new connection, with a timeout, and delivers it to Accept.
// It closes the connection if either fails.
func (t *tlsListener) completeHandshake(raw net.Conn, handshaker credentials.TransportCredentials) {
	_ = raw.SetDeadline(time.Now().Add(clientHandshakeTimeout)) // on a closed connection the handshake fails too
	conn, _, err := handshaker.ServerHandshake(raw)
	if err != nil || raw.SetDeadline(time.Time{}) != nil || !t.deliver(acceptResult{conn: conn}) {
		raw.Close()
	}
}

// deliver waits until Accept takes the result. It returns false if the listener is closed first.
func (t *tlsListener) deliver(a acceptResult) bool {
	select {
	case t.accepted <- a:
		return true
	case <-t.closed:
		return false
	}
}

// Accept returns the next connection whose handshake has succeeded.
func (t *tlsListener) Accept() (net.Conn, error) {
	select {
	case a := <-t.accepted:
		return a.conn, a.err
	case <-t.closed:
		return nil, net.ErrClosed
	}
}

// Close must be called only once, as http.Server does.
func (t *tlsListener) Close() error {
	close(t.closed)
	return t.Listener.Close()
}

// maxUnread is how many bytes of a request's body may wait in memory for the handler.
const maxUnread = maxRequest + maxHeaders

// pacedBody is a request's body that blocks while the handler is more than maxUnread bytes behind. Under an
// HTTP server, gRPC would otherwise read a body into memory as fast as it comes.
type pacedBody struct {
	io.ReadCloser
	room   *semaphore.Weighted // the bytes that may still be read
	open   context.Context     // ends when the body is closed
	cancel context.CancelFunc
}

// roomKey is the context key under which the pacer finds pacedBody.room.
type roomKey struct{}

// withPacedBody limits how far the gRPC server reads a request ahead of its handler, to maxUnread bytes. The server
// must have a pacer.
func withPacedBody(r *http.Request) *http.Request {
	b := &pacedBody{ReadCloser: r.Body, room: semaphore.NewWeighted(maxUnread)}
	b.open, b.cancel = context.WithCancel(r.Context())
	r = r.WithContext(context.WithValue(r.Context(), roomKey{}, b.room))
	r.Body = b
	return r
}

// Read reads from the body, and then waits until there is room for those bytes.
func (b *pacedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if closed := b.room.Acquire(b.open, int64(n)); closed != nil {
		return 0, closed
	}
	return n, err
}

// Close closes the body, and ends a Read that waits for room.
func (b *pacedBody) Close() error {
	b.cancel()
	return b.ReadCloser.Close()
}

// pacer is the gRPC stats handler that lets a pacedBody go on.
type pacer struct{}

// HandleRPC gives the body back the room of each message that the handler has read.
func (pacer) HandleRPC(ctx context.Context, s stats.RPCStats) {
	if read, ok := s.(*stats.InPayload); ok {
		ctx.Value(roomKey{}).(*semaphore.Weighted).Release(int64(read.WireLength))
	}
}

func (pacer) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (pacer) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (pacer) HandleConn(context.Context, stats.ConnStats)                       {}
