package endpoint

import (
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// connLimiter gives a connection one of the maxConnections once TLS has let its client in: any
// process of this host can open connections, and must not take up what clients need. As
// many may be outside, and then the oldest has to go: a client needs milliseconds. With
// room for 256 there, a process that opens them without end kept out nearly every client.
type connLimiter struct {
	credentials.TransportCredentials
	e        *Endpoint
	admitted atomic.Int64 // each port has its own limit, so clients with a prefix cannot crowd out an API server

	mu          sync.Mutex
	handshaking []*countedConn // the oldest first
}

// ServerHandshake gets its connections from visitors.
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
	v.release = sync.OnceFunc(func() { l.admitted.Add(-1); l.e.clients.Add(-1); l.e.o.Metrics.connections.Dec() })
	l.e.o.Metrics.connections.Inc()
	l.e.clients.Add(1)
	if l.admitted.Add(1) > maxConnections {
		l.e.o.Metrics.connectionsRefused.Inc()
		return nil, nil, errors.New("endpoint: too many connections") // the caller closes it
	}
	return in, info, nil
}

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

// countedListener are the connections that a listener accepts.
type countedListener struct{ net.Listener }

func (l countedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &countedConn{Conn: c}, nil
}

type countedConn struct {
	net.Conn
	release func() // nil as long as it has no place
}

func (v *countedConn) Close() error {
	if v.release != nil {
		defer v.release()
	}
	return v.Conn.Close()
}
