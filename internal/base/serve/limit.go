package serve

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// maxConnections is far above the real use of a port. On loopback all clients have one address, so it also has to be more
// than a flood can open during one request.
const maxConnections = 1024

// Pool is a group of clients that share a limit of connections.
type Pool struct {
	// Name tells pools apart.
	Name  string
	Limit int
}

// Everybody is the pool of all clients that have none of their own.
var Everybody = Pool{Limit: maxConnections}

// Limit bounds the open connections of a listener, so that no client can lock the others out. At the limit a new
// connection neither waits nor fails. The address with the most connections loses the one that has been quiet for longest.
func Limit(l net.Listener) net.Listener {
	return LimitPools(l, func(netip.Addr) Pool { return Everybody }, func(net.Addr) {})
}

// LimitPools is Limit for each pool by itself. closed hears of each connection that has made way.
func LimitPools(l net.Listener, poolOf func(netip.Addr) Pool, closed func(client net.Addr)) net.Listener {
	return &limitListener{Listener: l, poolOf: poolOf, closed: closed, open: map[Pool][]*limitedConn{}}
}

type limitListener struct {
	net.Listener
	poolOf func(netip.Addr) Pool
	closed func(net.Addr)

	mu   sync.Mutex
	open map[Pool][]*limitedConn
}

func (l *limitListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	remote, _ := netip.ParseAddrPort(conn.RemoteAddr().String()) // all clients of a Unix socket count as one
	c := &limitedConn{Conn: conn, listener: l, client: remote.Addr(), pool: l.poolOf(remote.Addr())}
	c.noteUse()
	if surplus := l.add(c); surplus != nil {
		_ = surplus.Close() // its server sees the end at its next read
		l.closed(surplus.RemoteAddr())
	}
	return c, nil
}

// add counts a new connection, and returns the one that has to make way, or nil.
func (l *limitListener) add(c *limitedConn) *limitedConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	earlier := l.open[c.pool]
	l.open[c.pool] = append(earlier, c)
	if len(earlier) < c.pool.Limit {
		return nil
	}
	count := map[netip.Addr]int{c.client: 1}
	for _, other := range earlier {
		count[other.client]++
	}
	return slices.MinFunc(earlier, func(a, b *limitedConn) int {
		return cmp.Or(cmp.Compare(count[b.client], count[a.client]), cmp.Compare(a.used.Load(), b.used.Load()))
	})
}

func (l *limitListener) remove(c *limitedConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[c.pool] = slices.DeleteFunc(l.open[c.pool], func(other *limitedConn) bool { return other == c })
	if len(l.open[c.pool]) == 0 {
		delete(l.open, c.pool)
	}
}

// began is the origin of a monotonic time that fits into an atomic.
var began = time.Now()

// limitedConn notes when it was used, and stops counting when it is closed.
type limitedConn struct {
	net.Conn
	listener *limitListener
	client   netip.Addr
	pool     Pool
	used     atomic.Int64
}

func (c *limitedConn) noteUse() { c.used.Store(int64(time.Since(began))) }

func (c *limitedConn) Read(b []byte) (int, error) {
	defer c.noteUse()
	return c.Conn.Read(b)
}

func (c *limitedConn) Write(b []byte) (int, error) {
	defer c.noteUse()
	return c.Conn.Write(b)
}

// NetConn returns the connection itself, as that of *tls.Conn does. The pings read TCP_INFO from it.
func (c *limitedConn) NetConn() net.Conn { return c.Conn }

func (c *limitedConn) Close() error {
	c.listener.remove(c)
	return c.Conn.Close()
}
