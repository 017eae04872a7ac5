package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/host/sockets"
	"suffrage/internal/k3s/k3sconfig"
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
	loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if h.Entry.Address.Is6() { // Kubernetes wants the Node's first address in the family of the first Service network
		loopback = netip.IPv6Loopback()
	}
	add("clients", h.Entry.Address, 2379)
	add("clients", loopback, 2379)
	add("peers", h.Entry.Address, 2380)
	add("peers", loopback, 2380)
	add("metrics", loopback, 2381)
	add("clients by HTTP", loopback, 2382)
	api, join := cmp.Or(s.Last("https-listen-port").Value, k3sconfig.DefaultPort), cmp.Or(s.Port(), k3sconfig.DefaultPort)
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
	listening, err := sockets.Root(h.Root).Listeners() // read these first, or a server that starts now would look like another process
	if err != nil {
		return []Check{unknown(name, err)}
	}
	running, pid, err := h.IsServerRunning(ctx)
	var out []Check
	for _, w := range wants {
		out = append(out, h.checkPort(w, listening, running, pid, err).withSubject(w.at.String()))
	}
	return out
}

// checkPort checks that one port is free, or held by the server. running, pid and err are the results of
// IsServerRunning.
func (h Host) checkPort(w serverPort, listening []sockets.Listener, running bool, pid uint32, err error) Check {
	const name = "port"
	i := slices.IndexFunc(listening, func(l sockets.Listener) bool { return l.Occupies(w.at) })
	switch {
	case i < 0:
		return ok(name, "free, for "+w.use)
	case err != nil:
		return unknown(name, fmt.Errorf("in use, and whether the server runs is not known: %w", err))
	case !running:
		return wrong(name, "another process than this host's server listens there, at "+listening[i].At.String(), findListenerHelp(w.at.Port()))
	}
	mine, err := sockets.Root(h.Root).Holds(pid, listening[i].Inode)
	switch {
	case h.InContainer(): // it cannot see the processes of K3s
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

func findListenerHelp(port uint16) string {
	return advice.Run("ss -ltnp %s", fmt.Sprintf("sport = :%d", port)).String()
}
