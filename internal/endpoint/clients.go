package endpoint

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"suffrage/internal/identity"
	"suffrage/internal/rtt"
	"suffrage/membership/etcd"
)

// clientHandshake is longer than handshake, because these clients come over a network.
const clientHandshake = 5 * time.Second

// clientAddress is where clients with a prefix connect. The host's certificate names this address.
func (e *Endpoint) clientAddress() string {
	return netip.AddrPortFrom(e.o.Address, uint16(e.o.Config.ClientPort)).String()
}

func (e *Endpoint) self() etcd.ClientEndpoint {
	return etcd.ClientEndpoint{Host: e.o.Host, URL: "https://" + e.clientAddress()}
}

// serveClients serves gRPC and JSON on one port until the context ends.
func (e *Endpoint) serveClients(ctx context.Context, l net.Listener) error {
	plain := &connQueue{addr: l.Addr(), conns: make(chan net.Conn), closed: make(chan struct{})}
	web := &http.Server{
		Handler: http.HandlerFunc(e.serveJSON), MaxHeaderBytes: maxHeaders, ReadHeaderTimeout: Patience, IdleTimeout: 5 * time.Minute,
		ErrorLog: slog.NewLogLogger(e.o.Log.Handler(), slog.LevelWarn),
	}
	ctx, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	all.Go(func() { e.followGrants(ctx) })
	all.Go(func() { e.announce(ctx) })
	all.Go(func() { _ = web.Serve(plain) }) // it ends only by Shutdown
	all.Go(func() {
		<-ctx.Done()
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), Grace)
		defer cancel()
		if web.Shutdown(grace) != nil {
			web.Close()
		}
	})
	limiter := &connLimiter{TransportCredentials: clientTLS{credentials.NewTLS(nil), e}, e: e}
	return e.serve(ctx, l, grpc.Creds(splitter{limiter, plain}), grpc.ConnectionTimeout(clientHandshake),
		grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
			method, _ := grpc.MethodFromServerStream(s)
			p, _ := peer.FromContext(s.Context())
			return e.confine(p.AuthInfo.(credentials.TLSInfo).State, method, s)
		}))
}

// grantOf returns the access of the key that a client has proven. The rest of its certificate does not
// count, because the client could sign any.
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

func (c clientTLS) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn := tls.Server(raw, &tls.Config{
		MinVersion: tls.VersionTLS12, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		// The server's order decides. gRPC offers only h2, and curl offers both.
		NextProtos: []string{"http/1.1", "h2"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			pair, _, err := c.e.o.TLS.files()
			return &pair, err
		},
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := c.e.grantOf(context.Background(), s)
			return err
		},
	})
	if err := conn.Handshake(); err != nil {
		if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) { // the client just went away
			from, _, _ := net.SplitHostPort(raw.RemoteAddr().String())
			c.e.refused(fmt.Errorf("from %s: %w", from, err))
		}
		return nil, nil, err
	}
	return conn, credentials.TLSInfo{State: conn.ConnectionState()}, nil
}

// splitter passes the connections that do not speak HTTP/2 from the gRPC server to the one for JSON.
type splitter struct {
	credentials.TransportCredentials
	plain *connQueue
}

func (s splitter) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := s.TransportCredentials.ServerHandshake(raw)
	if err != nil || info.(credentials.TLSInfo).State.NegotiatedProtocol == "h2" {
		return conn, info, err
	}
	select {
	case s.plain.conns <- conn:
		return nil, nil, credentials.ErrConnDispatched
	case <-s.plain.closed:
		return nil, nil, net.ErrClosed
	}
}

// connQueue is a listener for connections that another one has accepted.
type connQueue struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
}

func (q *connQueue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.closed:
		return nil, net.ErrClosed
	}
}

// Close must be called only once, as http.Server does.
func (q *connQueue) Close() error {
	close(q.closed)
	return nil
}

func (q *connQueue) Addr() net.Addr { return q.addr }
