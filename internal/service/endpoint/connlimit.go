package endpoint

import (
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// connLimiter limits the connections of one port. A connection counts against maxConnections only after TLS
// has accepted its client. Otherwise any process of this host could use up the connections that clients
// need.
//
// Equally many connections may be in their handshake. One more closes the oldest of them, because a real
// client needs only milliseconds. That limit must be high: at 256, a process that connects in a loop keeps
// out nearly every client.
type connLimiter struct {
	credentials.TransportCredentials
	e        *Endpoint
	admitted atomic.Int64 // each port has its own limit, so clients with a prefix cannot crowd out an API server

	mu          sync.Mutex
	handshaking []*countedConn // the oldest first
}

// ServerHandshake does the TLS handshake, and then counts the connection until it is closed. It fails if
// the port has too many. c must come from a countedListener.
func (l *connLimiter) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	v := c.(*countedConn)
	l.trackHandshake(v)
	in, info, err := l.TransportCredentials.ServerHandshake(v)
	l.mu.Lock()
	l.handshaking = slices.DeleteFunc(l.handshaking, func(o *countedConn) bool { return o == v })
	l.mu.Unlock()
	if err != nil {
		return nil, nil, err
	}
	v.release = sync.OnceFunc(func() {
		l.admitted.Add(-1)
		l.e.clients.Add(-1)
		l.e.o.Metrics.connections.Dec()
	})
	l.e.o.Metrics.connections.Inc()
	l.e.clients.Add(1)
	if l.admitted.Add(1) > maxConnections {
		l.e.o.Metrics.connectionsRefused.Inc()
		return nil, nil, errors.New("endpoint: too many connections") // the caller closes it
	}
	return in, info, nil
}

// trackHandshake adds a connection to those in their handshake. If there are too many, it closes the
// oldest.
func (l *connLimiter) trackHandshake(v *countedConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.handshaking) == maxConnections {
		l.e.o.Metrics.connectionsRefused.Inc()
		l.handshaking[0].Conn.Close() // which ends its handshake
		l.handshaking = l.handshaking[1:]
	}
	l.handshaking = append(l.handshaking, v)
}

// countedListener wraps each connection that it accepts in a countedConn.
type countedListener struct{ net.Listener }

// Accept returns the next connection as a *countedConn.
func (l countedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &countedConn{Conn: c}, nil
}

// countedConn is a connection that tells the connLimiter when it is closed.
type countedConn struct {
	net.Conn
	release func() // stops counting it; nil until its handshake has succeeded
}

// Close closes the connection, and frees its place in the limit.
func (v *countedConn) Close() error {
	if v.release != nil {
		defer v.release()
	}
	return v.Conn.Close()
}
