package agent

import (
	"log"
	"net"
	"net/netip"
	"sync"

	"suffrage/internal/base/identity"
)

const (
	// perHost is how many connections one host of the roster may have: for its pings, its
	// controller and its commands, and those that a crash left open.
	perHost = 32
	// perOthers is how many connections all other addresses may have together. These are
	// strangers, and hosts that an overlay network shows under another address. Tailscale
	// without a network device shows all hosts as 127.0.0.1.
	perOthers = 256
)

// limitListener is a listener that limits the connections from each address. It has to do so before
// TLS tells who connects. With one limit for all, a stranger could keep every host out just by
// connecting. It closes the connections above the limit. If they waited, they would hold up the
// ones behind them.
type limitListener struct {
	net.Listener
	roster func() *identity.Roster
	log    *log.Logger

	mu   sync.Mutex
	open map[netip.Addr]int // by the host's address; the zero address has all others
}

// Accept returns the next connection that is within its address's limit, and closes the others.
func (p *limitListener) Accept() (net.Conn, error) {
	for {
		c, err := p.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if from, ok := p.acquire(c.RemoteAddr()); ok {
			return &limitedConn{c, sync.OnceFunc(func() { p.release(from) })}, nil
		}
		p.log.Printf("connection from %s: closed, there are too many from there, or from addresses that are not in the host list", c.RemoteAddr())
		c.Close()
	}
}

// acquire counts a new connection, unless its address is at the limit. It returns the key to release.
func (p *limitListener) acquire(remote net.Addr) (from netip.Addr, ok bool) {
	limit := perOthers
	if at, err := netip.ParseAddrPort(remote.String()); err == nil {
		if h, known := p.roster().ByAddress(at.Addr()); known {
			from, limit = h.Address, perHost
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open[from] >= limit {
		return from, false
	}
	p.open[from]++
	return from, true
}

// release stops counting a closed connection.
func (p *limitListener) release(from netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open[from]--; p.open[from] == 0 {
		delete(p.open, from)
	}
}

// limitedConn is a connection that stops counting when it is closed.
type limitedConn struct {
	net.Conn
	release func()
}

// NetConn is the connection itself, as that of *tls.Conn is.
func (c *limitedConn) NetConn() net.Conn { return c.Conn }

func (c *limitedConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}
