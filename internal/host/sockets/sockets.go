// Package sockets reads from /proc which TCP sockets listen, and which process has them.
package sockets

import (
	"bufio"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Root is the directory that stands for the host's /. It may be empty.
type Root string

func (r Root) path(name string) string { return filepath.Join(string(r), name) }

// Listener is a TCP socket that listens.
type Listener struct {
	At    netip.AddrPort
	Inode string
}

// Occupies reports whether the listener keeps others from listening at this address.
func (l Listener) Occupies(at netip.AddrPort) bool {
	return l.At.Port() == at.Port() && (l.At.Addr() == at.Addr() || l.At.Addr().IsUnspecified() || at.Addr().IsUnspecified())
}

// maxSockets bounds a table of sockets, in bytes: 150 per connection.
const maxSockets = 64 << 20

// Listens reports whether a process listens at this address. It is false if that cannot be read.
func (r Root) Listens(at netip.AddrPort) bool {
	all, _ := r.Listeners()
	return slices.ContainsFunc(all, func(l Listener) bool { return l.Occupies(at) })
}

// Listeners returns the listening TCP sockets of IPv4 and IPv6 from /proc. The reader of package procfs is deprecated.
func (r Root) Listeners() (out []Listener, err error) {
	for _, name := range []string{"tcp", "tcp6"} {
		f, err := os.Open(r.path("/proc/self/net/" + name))
		if errors.Is(err, fs.ErrNotExist) && name == "tcp6" {
			continue // a kernel without it
		}
		if err != nil {
			return nil, err
		}
		more, err := parseListeners(io.LimitReader(f, maxSockets))
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, fmt.Errorf("/proc/self/net/%s: %w", name, err)
		}
		out = append(out, more...)
	}
	return out, nil
}

// tcpListenState is TCP_LISTEN (linux/include/net/tcp_states.h).
const tcpListenState = "0A"

// parseListeners returns the listening sockets in a table such as /proc/net/tcp (proc(5)). The kernel lists them first
// (Documentation/networking/proc_net_tcp.rst). For the rest it would walk its table of all connections, which takes
// milliseconds even if that is empty. So this stops at the first connection.
func parseListeners(r io.Reader) (out []Listener, err error) {
	lines := bufio.NewScanner(r)
	for first := true; lines.Scan(); first = false {
		f := strings.Fields(lines.Text())
		if first || len(f) < 10 {
			continue
		}
		if f[3] != tcpListenState {
			break
		}
		at, err := parseSocket(f[1])
		if err != nil {
			return nil, err
		}
		out = append(out, Listener{at, f[9]})
	}
	return out, lines.Err()
}

// parseSocket parses an address and port of /proc/net/tcp, such as "0100007F:094B". The address has words of 32
// bits in the machine's byte order, which is little-endian on all supported ones.
func parseSocket(s string) (netip.AddrPort, error) {
	address, port, _ := strings.Cut(s, ":")
	b, err := hex.DecodeString(address)
	if err == nil && len(b) != 4 && len(b) != 16 {
		err = errors.New("no address")
	}
	n, perr := strconv.ParseUint(port, 16, 16)
	if err := errors.Join(err, perr); err != nil {
		return netip.AddrPort{}, fmt.Errorf("%.60q: %w", s, err)
	}
	for i := 0; i < len(b); i += 4 {
		slices.Reverse(b[i : i+4])
	}
	a, _ := netip.AddrFromSlice(b)
	return netip.AddrPortFrom(a.Unmap(), uint16(n)), nil
}
