package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Connections returns how long each open TCP connection to the addresses has carried no data.
func (l Link) Connections() (idle []time.Duration, err error) {
	open, err := l.listOpenSockets()
	for _, s := range open {
		var ms uint32 // a connection in its handshake has no figures
		if s.TCPInfo != nil {
			ms = min(s.TCPInfo.Last_data_sent, s.TCPInfo.Last_data_recv)
		}
		idle = append(idle, time.Duration(ms)*time.Millisecond)
	}
	return idle, err
}

// Reset ends all TCP connections to the addresses. The clients are told only while this host has the addresses.
func (l Link) Reset() error {
	open, err := l.listOpenSockets()
	for _, s := range open {
		if err := destroySocket(s.InetDiagMsg); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("address: reset the connection from %s: %w", s.InetDiagMsg.ID.Destination, err)
		}
	}
	return err
}

// listOpenSockets returns the TCP sockets on the addresses whose client may still wait for data.
func (l Link) listOpenSockets() (open []*netlink.InetDiagTCPInfoResp, err error) {
	// A server that listens on all addresses has IPv6 sockets for its IPv4 clients too.
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		all, err := listWithRetries(func() ([]*netlink.InetDiagTCPInfoResp, error) { return netlink.SocketDiagTCPInfo(family) })
		if err != nil {
			return nil, fmt.Errorf("address: list the connections of this host: %w", err)
		}
		for _, s := range all {
			local, _ := netip.AddrFromSlice(s.InetDiagMsg.ID.Source)
			switch s.InetDiagMsg.State {
			case netlink.TCP_SYN_RECV, netlink.TCP_ESTABLISHED, netlink.TCP_CLOSE_WAIT, netlink.TCP_FIN_WAIT1:
				if l.isVirtual(local.Unmap()) {
					open = append(open, s)
				}
			}
		}
	}
	return open, nil
}

// destroySocket aborts a socket, as ss --kill does. netlink.SocketDestroy cannot do so in IPv6.
func destroySocket(s *netlink.Socket) error {
	local, remote := s.ID.Source, s.ID.Destination
	if s.Family == unix.AF_INET {
		local, remote = local.To4(), remote.To4()
	}
	// This is struct inet_diag_req_v2 of sock_diag(7).
	data := make([]byte, 56)
	data[0], data[1] = s.Family, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(data[8:], s.ID.SourcePort)
	binary.BigEndian.PutUint16(data[10:], s.ID.DestinationPort)
	copy(data[12:], local)
	copy(data[28:], remote)
	binary.NativeEndian.PutUint32(data[44:], s.ID.Interface)
	binary.NativeEndian.PutUint32(data[48:], s.ID.Cookie[0])
	binary.NativeEndian.PutUint32(data[52:], s.ID.Cookie[1])
	request := nl.NewNetlinkRequest(nl.SOCK_DESTROY, unix.NLM_F_ACK)
	request.AddRawData(data)
	_, err := request.Execute(unix.NETLINK_INET_DIAG, 0)
	return err
}
