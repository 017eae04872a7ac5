// Package tcpinfo asks the kernel about a TCP connection. A kernel acknowledges packets also while its processes wait, so its
// figures tell a bad link from a slow process.
package tcpinfo

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Info counts from the start of the connection. What an old kernel does not tell is 0.
type Info struct {
	// RoundTrip is the shortest of the last minutes. The average would include delayed acknowledgements.
	RoundTrip time.Duration
	// SinceData is how long ago the newest data arrived, to within a tick of the kernel's clock.
	SinceData time.Duration
	// Sent counts the packets with data. Resent counts retransmissions, and Needless those that the other end got twice.
	Sent, Resent, Needless int
	// OutOfOrder counts the packets that arrived behind a gap.
	OutOfOrder int
	// Received counts the bytes that arrived in order.
	Received uint64
	// InFlight is true if the other kernel has not acknowledged everything.
	InFlight bool
}

// Waited returns for how long the newest data have waited for this process. It is too short by up to two ticks of the kernel's
// clock, and never too long.
func (i Info) Waited() time.Duration {
	var tick unix.Timespec
	if unix.ClockGetres(unix.CLOCK_MONOTONIC_COARSE, &tick) != nil {
		return 0
	}
	return max(i.SinceData-time.Duration(tick.Nano()), 0)
}

// Read looks through wrappers such as *tls.Conn. It returns false if there is no open TCP connection below.
func Read(conn net.Conn) (info Info, ok bool) {
	switch c := conn.(type) {
	case interface{ NetConn() net.Conn }:
		return Read(c.NetConn())
	case syscall.Conn:
		raw, err := c.SyscallConn()
		if err != nil {
			return Info{}, false
		}
		_ = raw.Control(func(fd uintptr) { // after an error, ok stays false
			if i, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				info, ok = Info{
					RoundTrip: time.Duration(min(i.Rtt, i.Min_rtt)) * time.Microsecond,
					SinceData: time.Duration(i.Last_data_recv) * time.Millisecond,
					Sent:      int(i.Data_segs_out), Resent: int(i.Total_retrans), Needless: int(i.Dsack_dups),
					OutOfOrder: int(i.Rcv_ooopack), Received: i.Bytes_received, InFlight: i.Unacked > 0 || i.Notsent_bytes > 0,
				}, true
			}
		})
	}
	return info, ok
}
