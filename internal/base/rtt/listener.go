package rtt

import (
	"net"
	"net/netip"
	"time"
)

// Listener measures the callers of a TCP listener. It is for a server that may have called nobody yet, such as
// the first host of a fleet.
type Listener struct{ net.Listener }

// Accept records the round trip to the next caller.
func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, ok := conn.(*net.TCPConn); ok {
		recordCaller(kernelRoundTrip(tcp))
	}
	return conn, err
}

// recordCaller keeps only the slowest caller, because callers can be strangers with any number of addresses.
func recordCaller(roundTrip time.Duration) {
	var anyCaller netip.Addr
	measured.Lock()
	defer measured.Unlock()
	if last := measured.hosts[anyCaller]; roundTrip >= last.roundTrip || time.Since(last.at) > maxAge {
		measured.hosts[anyCaller] = newMeasurement(roundTrip)
	}
}
