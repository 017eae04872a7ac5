package writehold

import (
	"fmt"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// ClientPort is the only port that is held. K3s has no setting for it, nor for peerPort.
	ClientPort = 2379
	peerPort   = 2380

	// LongestLimit is when common manifests of kube-vip give up their Lease.
	LongestLimit  = 3 * time.Second
	shortestLimit = time.Second
	// moveTrips are the round trips of the flush and the move, with three to spare.
	moveTrips = 8
)

// limitFor returns how long a hold may last, or an error if a move would not fit into one.
func limitFor(roundTrip time.Duration) (time.Duration, error) {
	limit := max(shortestLimit, moveTrips*roundTrip)
	if limit > LongestLimit {
		return 0, fmt.Errorf("a round trip to another voter takes %v, so a move takes more than %v",
			roundTrip.Round(time.Millisecond), LongestLimit)
	}
	return limit, nil
}

// slowestPeer returns the longest round trip of etcd's connections to its peers, as the kernel has measured it.
func slowestPeer() (slowest time.Duration, err error) {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := netlink.SocketDiagTCPInfo(family)
		if err != nil {
			return 0, fmt.Errorf("list the TCP connections: %w", err)
		}
		for _, s := range sockets {
			slowest = max(slowest, peerRoundTrip(s))
		}
	}
	return slowest, nil
}

// peerRoundTrip returns 0 for all connections but those on which etcd has lately sent to a peer. The kernel measures only while
// it sends, and etcd sends a heartbeat on each stream within 2 s.
func peerRoundTrip(s *netlink.InetDiagTCPInfoResp) time.Duration {
	const latelyMS = 3000
	ports := s.InetDiagMsg.ID
	isPeer := ports.SourcePort == peerPort || ports.DestinationPort == peerPort
	if !isPeer || s.TCPInfo == nil || s.TCPInfo.Last_data_sent > latelyMS {
		return 0
	}
	return time.Duration(s.TCPInfo.Rtt) * time.Microsecond
}
