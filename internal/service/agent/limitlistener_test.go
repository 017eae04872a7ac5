package agent

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
)

// Strangers who connect and say nothing keep no host out, and other strangers only for a while.
func TestIdleStrangersKeepNobodyOut(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	f.start(f.options("h1"))
	at := f.hosts["h1"].AddrPort().String()
	stranger := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 78, 1)}, Timeout: 5 * time.Second}
	var idle []net.Conn
	for range perOthers + 1 {
		c, err := stranger.Dial("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		idle = append(idle, c)
	}
	last := idle[perOthers]
	_ = last.SetReadDeadline(time.Now().Add(5 * time.Second)) // before TLS would give it up
	if _, err := last.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("one more than may be: %v, want it closed", err)
	}

	// This happens before the other connections time out.
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	c, err := pingDialer{key: f.keys["h2"], self: f.hosts["h2"], host: f.hosts["h1"]}.dial(ctx)
	if err != nil {
		t.Fatalf("a host of the roster: %v", err)
	}
	c.Close()

	for _, c := range idle {
		c.Close()
	}
	polltest.Until(t, time.Minute, "there is room again", func() bool {
		c, err := stranger.Dial("tcp", at)
		if err != nil {
			return false
		}
		defer c.Close()
		_ = c.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		_, err = c.Read(make([]byte, 1))
		return err != io.EOF
	})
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
	for end, conn := range map[string]net.Conn{"asks": raw, "answers": tls.Server(&limitedConn{Conn: raw}, nil).NetConn().(*limitedConn).NetConn()} {
		if _, ok := conn.(syscall.Conn); !ok {
			t.Errorf("the end that %s has a %T", end, conn)
		}
	}
}
