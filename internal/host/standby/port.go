package standby

import (
	"bufio"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/membership/host"
)

// serverPort is an address that the server listens on, and what it is for.
type serverPort struct {
	use string
	at  netip.AddrPort
}

// listServerPorts returns the addresses and ports on which this host's server will listen.
func (h Host) listServerPorts(ctx context.Context) (out []serverPort, err error) {
	if h.K3s != nil {
		return h.listK3sPorts(ctx)
	}
	for _, u := range []struct{ use, url string }{{"clients", h.Member.ListenClient}, {"peers", h.Member.ListenPeer}, {"metrics", h.Member.Metrics}} {
		if u.url == "" {
			continue
		}
		p, err := url.Parse(u.url)
		if err != nil {
			return nil, err
		}
		at, err := netip.ParseAddrPort(strings.Replace(p.Host, "localhost", "127.0.0.1", 1))
		if err != nil {
			return nil, err
		}
		out = append(out, serverPort{u.use, at})
	}
	return out, nil
}

// listK3sPorts returns the addresses and ports on which K3s's server will listen (pkg/etcd and pkg/cli/server of
// K3s 1.36).
func (h Host) listK3sPorts(ctx context.Context) (out []serverPort, err error) {
	s, err := h.K3sServerSettings(ctx)
	if err != nil {
		return nil, err
	}
	add := func(use string, address netip.Addr, port uint16) {
		out = append(out, serverPort{use, netip.AddrPortFrom(address, port)})
	}
	add("clients", h.Entry.Address, 2379)
	add("clients", loopback, 2379)
	add("peers", h.Entry.Address, 2380)
	add("peers", loopback, 2380)
	add("metrics", loopback, 2381)
	add("clients by HTTP", loopback, 2382)
	api, join := cmp.Or(s.Last("https-listen-port").Value, host.K3sPort), cmp.Or(s.Port(), host.K3sPort)
	for _, port := range slices.Compact([]string{join, api}) {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return nil, fmt.Errorf("https-listen-port or supervisor-port is %.20q, which is no port", port)
		}
		use := "the API server"
		if port == join {
			use = "servers that join, and the API server"
		}
		add(use, h.Entry.Address, uint16(n))
	}
	return out, nil
}

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// checkPorts checks that each of the server's ports is free, or held by the server. It binds none of them,
// because that would be in the way of a starting server.
func (h Host) checkPorts(ctx context.Context) []Check {
	const name = "port"
	if c, is := h.unknownIfUnlisted(name); is {
		return []Check{c}
	}
	wants, err := h.listServerPorts(ctx)
	if err != nil {
		return []Check{unknown(name, err)}
	}
	listening, err := h.readListeners() // read these first, or a server that starts now would look like another process
	if err != nil {
		return []Check{unknown(name, err)}
	}
	running, pid, err := h.isServerRunning(ctx)
	var out []Check
	for _, w := range wants {
		out = append(out, h.checkPort(w, listening, running, pid, err).withSubject(w.at.String()))
	}
	return out
}

// checkPort checks that one port is free, or held by the server. running, pid and err are the results of
// isServerRunning.
func (h Host) checkPort(w serverPort, listening []listener, running bool, pid uint32, err error) Check {
	const name = "port"
	i := slices.IndexFunc(listening, func(l listener) bool { return l.occupies(w.at) })
	switch {
	case i < 0:
		return ok(name, "free, for "+w.use)
	case err != nil:
		return unknown(name, fmt.Errorf("in use, and whether the server runs is not known: %w", err))
	case !running:
		return wrong(name, "another process than this host's server listens there, at "+listening[i].at.String(), findListenerHelp(w.at.Port()))
	}
	mine, err := h.hasSocketWithChildren(pid, listening[i].inode)
	switch {
	case h.inContainer(): // it cannot see the processes of K3s
		return ok(name, "in use, and the server runs; not checked: which process listens")
	case pid == 0, errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrNotExist):
		return ok(name, "in use, and the server runs; not checked: which process listens (root could tell)")
	case err != nil:
		return unknown(name, err)
	case !mine:
		return wrong(name, "the server runs, and another process listens there", findListenerHelp(w.at.Port()))
	}
	return ok(name, "held by the server, for "+w.use)
}

// hasSocketWithChildren reports whether a process, or one that it has started, has this socket. With log, K3s runs
// its server as a child.
func (h Host) hasSocketWithChildren(pid uint32, inode string) (bool, error) {
	if pid == 0 {
		return false, nil
	}
	if has, err := h.hasSocket(pid, inode); has || err != nil {
		return has, err
	}
	return slices.ContainsFunc(h.listChildren(pid), func(child uint32) bool {
		has, _ := h.hasSocket(child, inode) // it may have ended
		return has
	}), nil
}

// listChildren returns the IDs of a process's children. It searches all of /proc, because not every kernel lists
// them.
func (h Host) listChildren(parent uint32) (out []uint32) {
	entries, _ := os.ReadDir(h.underRoot("/proc"))
	for _, e := range entries {
		pid, err := strconv.ParseUint(e.Name(), 10, 32)
		if err != nil {
			continue
		}
		if status, _ := os.ReadFile(h.underRoot("/proc/" + e.Name() + "/status")); strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", parent)) {
			out = append(out, uint32(pid))
		}
	}
	return out
}

// hasSocket reports whether a process has the socket with this inode open.
func (h Host) hasSocket(pid uint32, inode string) (bool, error) {
	fds := h.underRoot(fmt.Sprintf("/proc/%d/fd", pid))
	entries, err := os.ReadDir(fds)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if to, err := os.Readlink(filepath.Join(fds, e.Name())); err == nil && to == "socket:["+inode+"]" {
			return true, nil
		}
	}
	return false, nil
}

// listener is a TCP socket that listens.
type listener struct {
	at    netip.AddrPort
	inode string
}

// occupies reports whether the listener keeps others from listening at this address.
func (l listener) occupies(at netip.AddrPort) bool {
	return l.at.Port() == at.Port() && (l.at.Addr() == at.Addr() || l.at.Addr().IsUnspecified() || at.Addr().IsUnspecified())
}

// maxSockets bounds a table of sockets, in bytes: 150 per connection.
const maxSockets = 64 << 20

// Listens reports whether a process listens at this address. It is false if that cannot be read.
func (h Host) Listens(at netip.AddrPort) bool {
	all, _ := h.readListeners()
	return slices.ContainsFunc(all, func(l listener) bool { return l.occupies(at) })
}

// readListeners returns the listening TCP sockets of IPv4 and IPv6 from /proc.
func (h Host) readListeners() (out []listener, err error) {
	for _, name := range []string{"tcp", "tcp6"} {
		f, err := os.Open(h.underRoot("/proc/self/net/" + name))
		if errors.Is(err, fs.ErrNotExist) && name == "tcp6" {
			continue // a kernel without it
		}
		if err != nil {
			return nil, err
		}
		more, err := parseListeners(io.LimitReader(f, maxSockets))
		f.Close()
		if err != nil {
			return nil, fmt.Errorf("/proc/self/net/%s: %w", name, err)
		}
		out = append(out, more...)
	}
	return out, nil
}

// tcpListenState is TCP_LISTEN (linux/include/net/tcp_states.h).
const tcpListenState = "0A"

// parseListeners returns the listening sockets in a table such as /proc/net/tcp (proc(5)).
func parseListeners(r io.Reader) (out []listener, err error) {
	lines := bufio.NewScanner(r)
	for first := true; lines.Scan(); first = false {
		f := strings.Fields(lines.Text())
		if first || len(f) < 10 || f[3] != tcpListenState {
			continue
		}
		at, err := parseSocket(f[1])
		if err != nil {
			return nil, err
		}
		out = append(out, listener{at, f[9]})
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

func findListenerHelp(port uint16) string {
	return advice.Run("ss -ltnp %s", fmt.Sprintf("sport = :%d", port)).String()
}
