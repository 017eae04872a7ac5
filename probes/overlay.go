package probes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"tailscale.com/client/local"
	"tailscale.com/ipn"
	"tailscale.com/ipn/ipnstate"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/httpclient"
)

// maxStatus bounds what the overlay's daemon may answer: about 2 KiB per device
// of a tailnet.
const maxStatus = 32 << 20

// ErrNoOverlay says that no Tailscale daemon runs here.
var ErrNoOverlay = errors.New("no Tailscale here")

// Overlay is what Tailscale's daemon tells of this host's place in the tailnet.
type Overlay struct {
	// Paths are sorted by peer. A peer with which no traffic flows has none; so has
	// one that is not in the tailnet, or away.
	Paths []fitness.Path
	// KeyExpires is when this host leaves the tailnet unless its owner logs in
	// again; zero for never.
	KeyExpires time.Time
}

// ReadOverlay asks the Tailscale daemon behind a socket how each peer is reached.
// peers are mesh addresses by name. The context bounds the time.
func ReadOverlay(ctx context.Context, socket string, peers map[string]netip.Addr) (Overlay, error) {
	if _, err := os.Stat(socket); errors.Is(err, fs.ErrNotExist) {
		return Overlay{}, fmt.Errorf("%w: %s is not there", ErrNoOverlay, socket)
	}
	st, err := askTailscale(ctx, socket)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return Overlay{}, fmt.Errorf("%s: permission denied: let the agent's user open it", socket)
	case err != nil:
		return Overlay{}, fmt.Errorf("ask Tailscale at %s: %w", socket, err)
	case st.BackendState != ipn.Running.String():
		return Overlay{}, advice.Errorf("Tailscale at %s is in state %.40q: see '%s'",
			socket, st.BackendState, advice.Run("tailscale status"))
	}
	o := Overlay{Paths: pathsOf(st, peers)}
	if st.Self != nil && st.Self.KeyExpiry != nil {
		o.KeyExpires = *st.Self.KeyExpiry
	}
	return o, nil
}

// askTailscale gets the status from the daemon at that socket, and from no other: by
// itself the client looks for one elsewhere, and runs systemctl where it finds none. It
// also reads answers of any length, and from a hung daemon for ever.
func askTailscale(ctx context.Context, socket string) (*ipnstate.Status, error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
		if err != nil {
			return nil, fmt.Errorf("connect: %w", err)
		}
		return &limitedConn{conn, maxStatus}, nil
	}
	client := local.Client{OmitAuth: true, Transport: httpclient.NewTransport(httpclient.Options{Dial: dial, SingleUse: true})}
	st, err := client.Status(ctx)
	if local.IsAccessDeniedError(err) {
		return nil, fs.ErrPermission
	}
	return st, err
}

func pathsOf(st *ipnstate.Status, peers map[string]netip.Addr) []fitness.Path {
	byAddr := make(map[netip.Addr]*ipnstate.PeerStatus, len(st.Peer))
	for _, p := range st.Peer {
		for _, a := range p.TailscaleIPs {
			byAddr[a] = p
		}
	}
	var out []fitness.Path
	for name, addr := range peers {
		peer := byAddr[addr]
		if peer == nil {
			continue
		}
		if p, ok := pathOf(peer); ok {
			p.Peer = name
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b fitness.Path) int { return strings.Compare(a.Peer, b.Peer) })
	return out
}

// pathOf reads how a peer is reached, if it is. Relay names the peer's home relay
// whether it is used or not, so it does not mean "relayed" by itself; what is sent
// to a peer that is away goes to its relay too, and is no path. A peer relay is
// another device of the tailnet that forwards UDP, and counts as direct here
// because it lacks what makes relays bad (TCP in TCP, shared with the world).
func pathOf(p *ipnstate.PeerStatus) (fitness.Path, bool) {
	switch {
	case !p.Active:
		return fitness.Path{}, false
	case p.CurAddr != "":
		return fitness.Path{Kind: "direct", Via: p.CurAddr}, true
	case p.PeerRelay != "":
		return fitness.Path{Kind: "direct", Via: fitness.PeerRelay + p.PeerRelay}, true
	}
	return fitness.Path{Kind: "relayed", Via: p.Relay}, p.Online
}

// limitedConn is an error once more was sent than its reader wants.
type limitedConn struct {
	net.Conn
	left int
}

func (c *limitedConn) Read(b []byte) (int, error) {
	if c.left <= 0 {
		return 0, fmt.Errorf("the answer is longer than %d bytes", maxStatus)
	}
	n, err := c.Conn.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}
