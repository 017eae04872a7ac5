package etcd_test

import (
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/member"
	"suffrage/internal/member/membertest"
	"suffrage/membership/etcd"
)

// countConnections passes the connections of a listener on to an address.
func countConnections(l net.Listener, to string) *atomic.Int32 {
	count := new(atomic.Int32)
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			count.Add(1)
			out, err := net.Dial("tcp", to)
			if err != nil {
				in.Close()
				continue
			}
			go pass(in, out)
			go pass(out, in)
		}
	}()
	return count
}

// Each new connection costs three round trips.
func TestLookWithPoolMakesNoConnection(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	cfg := etcd.Config{Endpoints: []string{"http://" + l.Addr().String()}, Timeout: fitness.Duration(time.Minute)}
	m := membertest.New(t, membertest.Options{Size: 1, Set: func(c *member.Config) { c.AdvertiseClient = cfg.Endpoints[0] }}).Members[0]
	connections := countConnections(l, strings.TrimPrefix(m.Config.ListenClient, "http://"))
	var pool etcd.Pool
	defer pool.Close()
	look := func(when string, want int32) {
		t.Helper()
		ob := etcd.NewObserver(cfg, etcd.Options{ReadOnly: true, Pool: &pool}).Observe(t.Context())
		if ob.Error != "" || !ob.Members[0].Responding || connections.Load() != want {
			t.Fatalf("%s: %d connections, want %d: %+v", when, connections.Load(), want, ob)
		}
	}

	look("with an empty pool", 1)
	pool.Refresh(t.Context(), cfg)
	look("with a connection", 2)
	pool.Refresh(t.Context(), cfg)
	look("with the same connection", 2)

	m.Signal(syscall.SIGTERM)
	_, _ = m.Wait() // the next start shows what matters
	m.Start(false, false)
	m.WaitServing()
	look("after the member's restart", 3)
	pool.Refresh(t.Context(), cfg)
	look("with a new connection", 4)
}
