package rtt

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

func TestWatchMeasuresAgain(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if peer, err := l.Accept(); err == nil {
			_, _ = peer.Write([]byte("ab"))
			peer.Close()
		}
	}()
	dialed, err := Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn, host := Watch(dialed.(*net.TCPConn)).(*watched), netip.MustParseAddr("127.0.0.1")
	defer conn.Close()
	Record(host, Max)
	defer Record(host, 0)
	for _, age := range []time.Duration{0, watchInterval} {
		conn.measured = time.Now().Add(-age)
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if again := Slowest() < Max; again != (age > 0) {
			t.Errorf("%v after a measurement, it measures again: %t", age, again)
		}
	}
}
