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
	e      *Endpoint
	inside atomic.Int64 // each port has its own limit, so clients with a prefix cannot crowd out an API server

	mu      sync.Mutex
	outside []*visitor // the oldest first
}

// ServerHandshake gets its connections from visitors.
func (d *connLimiter) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	v := c.(*visitor)
	d.comes(v)
	in, info, err := d.TransportCredentials.ServerHandshake(v)
	d.mu.Lock()
	d.outside = slices.DeleteFunc(d.outside, func(o *visitor) bool { return o == v })
	d.mu.Unlock()
	if err != nil {
		return nil, nil, err
	}
	v.gone = sync.OnceFunc(func() { d.inside.Add(-1); d.e.clients.Add(-1); d.e.o.Metrics.connections.Dec() })
	d.e.o.Metrics.connections.Inc()
	d.e.clients.Add(1)
	if d.inside.Add(1) > maxConnections {
		d.e.o.Metrics.refused.Inc()
		return nil, nil, errors.New("endpoint: too many connections") // the caller closes it
	}
	return in, info, nil
}

func (d *connLimiter) comes(v *visitor) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.outside) == maxConnections {
		d.e.o.Metrics.refused.Inc()
		d.outside[0].Conn.Close() // which ends its handshake
		d.outside = d.outside[1:]
	}
	d.outside = append(d.outside, v)
}

// visitors are the connections that a listener accepts.
type visitors struct{ net.Listener }

func (l visitors) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &visitor{Conn: c}, nil
}

type visitor struct {
	net.Conn
	gone func() // nil as long as it has no place
}

func (v *visitor) Close() error {
	if v.gone != nil {
		defer v.gone()
	}
	return v.Conn.Close()
}
