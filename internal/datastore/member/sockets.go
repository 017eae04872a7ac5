package member

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// ownFiles has a link for each open file of this process.
const ownFiles = "/proc/self/fd"

// shutdownSockets ends the connections of this process that match. It has to ask the kernel for them, because etcd
// gives no access to the connections that it has accepted. etcd then closes them as after any other disconnect.
func shutdownSockets(match func(local, remote netip.AddrPort) bool) error {
	files, err := os.ReadDir(ownFiles)
	if err != nil {
		return fmt.Errorf("list the open connections: %w", err)
	}
	for _, file := range files {
		target, _ := os.Readlink(filepath.Join(ownFiles, file.Name()))
		fd, err := strconv.Atoi(file.Name())
		if err != nil || !strings.HasPrefix(target, "socket:") {
			continue
		}
		// etcd may close the descriptor, and reuse its number. A duplicate stays the same socket.
		socket, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			continue
		}
		local, localErr := unix.Getsockname(socket)
		remote, remoteErr := unix.Getpeername(socket)
		if localErr == nil && remoteErr == nil && match(socketAddress(local), socketAddress(remote)) {
			_ = unix.Shutdown(socket, unix.SHUT_RDWR) // it fails only if the connection has ended
		}
		_ = unix.Close(socket)
	}
	return nil
}

// socketAddress is the zero value for a socket without an IP address.
func socketAddress(address unix.Sockaddr) netip.AddrPort {
	switch a := address.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port))
	}
	return netip.AddrPort{}
}

// addrPortOf is an address as socketAddress gives it.
func addrPortOf(address net.Addr) netip.AddrPort {
	at, _ := netip.ParseAddrPort(address.String())
	return netip.AddrPortFrom(at.Addr().Unmap().WithZone(""), at.Port())
}
