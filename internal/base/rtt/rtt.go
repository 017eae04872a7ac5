// Package rtt makes timeouts grow with the measured round trip between hosts.
//
// A timeout has two parts. Its base is the time that the work may take on a LAN. To that comes a
// number of round trips. The round trip is the slowest one that this process has measured to any
// host, because even a call to a local server waits for a distant quorum. On a LAN it is 0, so
// every timeout is its base.
//
// With the default settings and round trips of 600 ms, the timeouts grow like this:
//
//	a call to an agent                         from 2 s to 5 s
//	a request to a member                      from 2 s to 7.4 s
//	a call for the Lease, with K3s             from 5 s to 10 s, which is all that its duration can spare
//	a command's reads and writes, with K3s     from 15 s to 31 s
//
// Do not use this package for a time that a safety argument relies on, such as the end of a Lease.
package rtt

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"suffrage/internal/base/tcpinfo"
)

// Max is the longest round trip that counts. So a very slow host cannot make others wait for ever.
const Max = time.Second

const (
	// resolution leaves out the round trips of a LAN.
	resolution = 10 * time.Millisecond
	// maxAge is how long a measurement counts. Its host may have left the fleet.
	maxAge = 10 * time.Minute
)

type measurement struct {
	roundTrip time.Duration
	at        time.Time
}

func newMeasurement(roundTrip time.Duration) measurement {
	return measurement{min(roundTrip, Max).Truncate(resolution), time.Now()}
}

// measured has the newest measurement of each host. It belongs to the process, as the network does.
var measured = struct {
	sync.Mutex
	hosts map[netip.Addr]measurement
}{hosts: map[netip.Addr]measurement{}}

// Record replaces the round trip to a host.
func Record(host netip.Addr, roundTrip time.Duration) {
	measured.Lock()
	defer measured.Unlock()
	measured.hosts[host.Unmap()] = newMeasurement(roundTrip)
}

// Slowest returns the longest round trip to any host, or 0 if none was measured.
func Slowest() (slowest time.Duration) {
	measured.Lock()
	defer measured.Unlock()
	for host, m := range measured.hosts {
		if time.Since(m.at) > maxAge {
			delete(measured.hosts, host)
			continue
		}
		slowest = max(slowest, m.roundTrip)
	}
	return slowest
}

// Dial opens a TCP connection to another host, records the round trip and reports Progress.
func Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	measure(conn.(*net.TCPConn))
	Progress(ctx)
	return conn, nil
}

func measure(conn *net.TCPConn) {
	if peer, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		Record(peer.AddrPort().Addr(), kernelRoundTrip(conn))
	}
}

// kernelRoundTrip is 0 if the kernel does not tell it. Unlike the time that connecting took, it
// includes neither a lost packet nor a wait for the processor.
func kernelRoundTrip(conn *net.TCPConn) time.Duration {
	info, _ := tcpinfo.Read(conn)
	return info.RoundTrip
}

// watchInterval is the least time between two measurements of a watched connection.
const watchInterval = time.Minute

// Watch goes on measuring a connection of Dial while data arrive. A process that never connects again
// would otherwise forget its slow links after maxAge. One goroutine reads at a time.
func Watch(conn *net.TCPConn) net.Conn { return &watched{Conn: conn, tcp: conn, measured: time.Now()} }

type watched struct {
	net.Conn
	tcp      *net.TCPConn
	measured time.Time
}

func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if n > 0 && time.Since(w.measured) >= watchInterval {
		w.measured = time.Now()
		measure(w.tcp)
	}
	return n, err
}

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
