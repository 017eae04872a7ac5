package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/base/serve"
)

// A stranger who connects and says nothing keeps nobody out, on either port.
func TestIdleStrangersKeepNobodyOut(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	a := f.start(f.options("h1"))
	stranger := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 78, 1)}, Timeout: 5 * time.Second}
	for _, port := range []net.Listener{a.api, a.metrics} {
		var idle []net.Conn
		for range serve.Everybody.Limit + 1 {
			c, err := stranger.Dial("tcp", port.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			idle = append(idle, c)
		}
		_ = idle[0].SetReadDeadline(time.Now().Add(4 * time.Second)) // before the server's own timeout
		if _, err := idle[0].Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the oldest connection to %s: %v, want it closed", port.Addr(), err)
		}
	}

	// This happens before the other connections time out.
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	c, err := pingDialer{key: f.keys["h2"], self: f.hosts["h2"], host: f.hosts["h1"]}.dial(ctx)
	if err != nil {
		t.Fatalf("a host of the roster: %v", err)
	}
	c.Close()
	answer, err := httpclient.New(4*time.Second, httpclient.Options{SingleUse: true}).Get("http://" + a.metrics.Addr().String() + "/livez")
	if err != nil {
		t.Fatalf("a health check: %v", err)
	}
	answer.Body.Close()
	polltest.Until(t, time.Minute, "it is logged, once for an address", func() bool { return f.log.count("too many from there") == 1 })
}

// Package probes asks the kernel when a ping arrived. So both ends have to give access to their
// sockets.
func TestPingsLeadToTheirSockets(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	f.start(f.options("h1"))
	c, err := pingDialer{key: f.keys["h2"], self: f.hosts["h2"], host: f.hosts["h1"]}.dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	raw := c.(explainingConn).NetConn().(*tls.Conn).NetConn()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err1 := net.Dial("tcp", l.Addr().String())
	accepted, err2 := serve.Limit(l).Accept()
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	defer accepted.Close()
	for end, conn := range map[string]net.Conn{"asks": raw, "answers": accepted.(interface{ NetConn() net.Conn }).NetConn()} {
		if _, ok := conn.(syscall.Conn); !ok {
			t.Errorf("the end that %s has a %T", end, conn)
		}
	}
}
