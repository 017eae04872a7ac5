package serve

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// caller is a connection from an address.
type caller struct {
	net.Conn
	from string
}

func (c caller) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.from))
}
func (caller) Write(b []byte) (int, error) { return len(b), nil }
func (caller) Close() error                { return nil }

// queue is a listener whose next client is known.
type queue struct {
	net.Listener
	next string
}

func (q *queue) Accept() (net.Conn, error) { return caller{from: q.next}, nil }

func TestLimitClosesTheQuietestOfTheGreediest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var closed []string
		q := &queue{}
		l := LimitPools(q, func(a netip.Addr) Pool {
			if a.String() == "10.0.0.9" {
				return Pool{Name: "a host", Limit: 1}
			}
			return Pool{Limit: 4}
		}, func(client net.Addr) { closed = append(closed, client.String()) })
		open := map[string]net.Conn{}
		connect := func(from ...string) {
			for _, q.next = range from {
				time.Sleep(time.Second)
				c, err := l.Accept()
				if err != nil {
					t.Fatal(err)
				}
				open[q.next] = c
			}
		}
		want := func(why string, all ...string) {
			t.Helper()
			if !slices.Equal(closed, all) {
				t.Errorf("%s: it has closed %v, want %v", why, closed, all)
			}
			closed = nil
		}

		connect("10.0.0.9:1", "10.0.0.1:1", "10.0.0.2:1", "10.0.0.2:2", "10.0.0.2:3")
		want("up to the limits")
		if _, err := open["10.0.0.2:1"].Write([]byte("an answer")); err != nil {
			t.Fatal(err)
		}
		connect("10.0.0.3:1")
		want("another client", "10.0.0.2:2")
		connect("10.0.0.2:4", "10.0.0.2:5", "10.0.0.2:6")
		if len(closed) != 3 || slices.ContainsFunc(closed, func(from string) bool { return from[:8] != "10.0.0.2" }) {
			t.Errorf("a flood has closed %v", closed)
		}
		closed = nil
		connect("10.0.0.9:2")
		want("a pool of its own", "10.0.0.9:1")
		if err := open["10.0.0.1:1"].Close(); err != nil {
			t.Fatal(err)
		}
		connect("10.0.0.4:1")
		want("after a client has left")
	})
}
