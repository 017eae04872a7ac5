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
	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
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
	// look returns the number of connections that it has made.
	look := func() int32 {
		t.Helper()
		before := connections.Load()
		ob := etcd.NewObserver(cfg, etcd.Options{ReadOnly: true, Pool: &pool}).Observe(t.Context())
		if ob.Error != "" || !ob.Members[0].Responding {
			t.Fatalf("the member was not seen: %+v", ob)
		}
		return connections.Load() - before
	}

	if made := look(); made != 1 {
		t.Fatalf("a look with an empty pool made %d connections, want 1", made)
	}
	for range 2 {
		pool.Refresh(t.Context(), cfg)
		look()
	}
	if made := connections.Load() - 1; made != 1 {
		t.Fatalf("two refreshes and two looks made %d connections, want 1", made)
	}

	m.Signal(syscall.SIGTERM)
	_, _ = m.Wait() // the next start shows what matters
	m.Start(false, false)
	m.WaitServing()
	// gRPC connects again by itself if it saw etcd's goodbye before the end of the connection. Otherwise
	// the look makes a connection of its own.
	if made := look(); made != 1 {
		t.Fatalf("a look after the member's restart made %d connections, want 1", made)
	}
	pool.Refresh(t.Context(), cfg)
	if made := look(); made != 0 {
		t.Fatalf("a look after the next refresh made %d connections, want none", made)
	}
}
