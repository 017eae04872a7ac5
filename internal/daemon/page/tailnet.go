package page

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/serve"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/tailnet"
	"suffrage/internal/owner/action"
	"suffrage/membership/etcd"
)

// ListenOnTailnet opens the Tailscale address, or returns nil if there is none. It needs no TLS, because
// Tailscale encrypts.
func ListenOnTailnet(ctx context.Context, c settings.Tailscale, hasAgent bool) (net.Listener, error) {
	const key = "controller.page.tailscale.listen"
	if c.Listen == "" {
		return nil, nil
	}
	if !hasAgent {
		return nil, config.Problem{Key: key, Found: c.Listen, Allowed: "nothing without agents, because the agent asks tailscaled who is calling"}
	}
	l, err := (&net.ListenConfig{Control: allowAbsentAddress}).Listen(ctx, "tcp", c.Listen)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; choose another port", key, err)
	}
	return serve.Limit(l), nil
}

// allowAbsentAddress lets the controller start while Tailscale is down.
func allowAbsentAddress(_, _ string, conn syscall.RawConn) error {
	var setErr error
	err := conn.Control(func(fd uintptr) { setErr = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1) })
	return errors.Join(err, setErr)
}

// WhoisFunc returns the device of the tailnet that has an address.
type WhoisFunc func(context.Context, netip.Addr) (tailnet.Caller, error)

// tailnetGate admits only the callers that root has listed.
type tailnetGate struct {
	Options
	access                   settings.Tailscale
	roster                   func() *identity.Roster
	whois                    WhoisFunc
	forViewers, forOperators http.Handler
}

// NewForTailnet is New for the Tailscale address. Only operators reach o.Owner.
func NewForTailnet(o Options, access settings.Tailscale, roster func() *identity.Roster, whois WhoisFunc) http.Handler {
	readOnly := o
	readOnly.Owner = nil
	return &tailnetGate{Options: o, access: access, roster: roster, whois: whois, forViewers: New(readOnly), forOperators: New(o)}
}

// ServeHTTP asks for each request, so a device that loses its tag also loses its open connections.
func (g *tailnetGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if refuseForeignName(w, r, g.Host) { // first, because a refusal shows the caller's login
		return
	}
	caller, err := g.identifyCaller(r)
	if err != nil {
		forbid(w, err.Error())
		return
	}
	if name := caller.ListedAs(g.access.Operators); name != "" {
		ctx := context.WithValue(r.Context(), provenKey{}, provenCaller{name: name, device: caller.Device})
		g.forOperators.ServeHTTP(w, r.WithContext(ctx))
		return
	}
	const notListed = "Tailscale knows you as %s. Root on %s must add that to controller.page.tailscale.%s."
	names := strings.Join(caller.Names, ", ")
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	switch {
	case !isRead || r.URL.Path == "/owner":
		forbid(w, fmt.Sprintf(notListed, names, g.Host, "operators"))
	case caller.ListedAs(g.access.Viewers) == "":
		forbid(w, fmt.Sprintf(notListed, names, g.Host, "viewers"))
	default:
		g.forViewers.ServeHTTP(w, r)
	}
}

// identifyCaller returns a caller with a name, or an error that a stranger may read.
func (g *tailnetGate) identifyCaller(r *http.Request) (none tailnet.Caller, err error) {
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return none, err
	}
	// tailscaled would name this host's owner, but the caller can be any local user.
	if own, _ := netip.ParseAddrPort(g.access.Listen); own.Addr() == remote.Addr() {
		return none, fmt.Errorf("a call from %s itself proves no name: use its loopback address", g.Host)
	}
	caller, err := g.whois(r.Context(), remote.Addr())
	if err != nil {
		g.Log.Warn("the web UI cannot identify a caller", "address", remote.Addr(), "err", err)
		return none, fmt.Errorf("%s cannot ask tailscaled who you are; its controller's log says why", g.Host)
	}
	if len(caller.Names) == 0 {
		return none, fmt.Errorf("tailscaled does not know %s: call from a device of the tailnet", remote.Addr())
	}
	// tailscaled names the person who has registered the host, but the caller can be any pod there.
	if host := g.findHost(remote.Addr(), caller.Device); host != "" && !caller.IsTagged() {
		return none, fmt.Errorf("%s is a host of the fleet, so a call from it proves no person: use another device, or ssh -L", host)
	}
	return caller, nil
}

// findHost returns the host of the fleet that a device is, or "". It also compares names, because the host list may
// have another address of that host, such as the one on its LAN.
func (g *tailnetGate) findHost(address netip.Addr, device string) string {
	for _, h := range g.roster().Hosts() {
		if name, _, _ := strings.Cut(h.Name, "."); h.Address == address.Unmap() || name == device {
			return h.Name
		}
	}
	return ""
}

// forbid answers 403, and frees the connection for a listed caller.
func forbid(w http.ResponseWriter, why string) {
	w.Header().Set("Connection", "close")
	http.Error(w, why, http.StatusForbidden)
}

// provenCaller is an operator whom tailscaled has identified.
type provenCaller struct{ name, device string }

type provenKey struct{}

// provenCallerOf returns the zero value unless the request has passed the tailnetGate.
func provenCallerOf(r *http.Request) provenCaller {
	c, _ := r.Context().Value(provenKey{}).(provenCaller)
	return c
}

// Author is who makes a change. Way is "the page" or "the API".
type Author struct {
	Name, Way, Host, Origin string
	Caller                  etcd.Caller
}

// authorOf uses the claimed name only if no name is proven.
func (s *server) authorOf(r *http.Request, claimed, way string) (Author, error) {
	if c := provenCallerOf(r); c.name != "" {
		proven := etcd.Caller{User: c.name, Proof: etcd.ProofTailscale}
		name, nameErr := action.CleanText(c.name)
		origin, originErr := action.CleanText(cmp.Or(c.device, r.RemoteAddr))
		return Author{name, way, s.Host, origin, proven}, cmp.Or(nameErr, originErr)
	}
	claimed, err := action.CleanText(claimed)
	if err != nil {
		return Author{}, fmt.Errorf("nothing was done: your name: %w", err)
	}
	if strings.TrimSpace(claimed) == "" || len(claimed) > maxName {
		return Author{}, fmt.Errorf("nothing was done: say who you are, in up to %d bytes, since the record has it", maxName)
	}
	return Author{claimed, way, s.Host, from(r), etcd.Caller{Proof: etcd.Unproven}}, nil
}

// String is the By of the change.
func (a Author) String() string { return a.prefix() + a.Host + " from " + a.Origin }

// prefix is the part of String that is the same on every connection to every controller.
func (a Author) prefix() string { return a.Name + ", through " + a.Way + " on " }

// UserspaceFunc reports whether this host's tailscaled runs in userspace mode.
type UserspaceFunc func(context.Context) (bool, error)

// CloseToUserspace answers no request on loopback while tailscaled runs in userspace mode, or may do so. Every device of the tailnet
// then reaches loopback, and looks like a local user. It asks for each request, because tailscaled may start at any time.
func CloseToUserspace(o Options, isUserspace UserspaceFunc, next http.Handler) http.Handler {
	const remedy = "Give tailscaled a network device: docs/4-operate/web-ui.md#tailscale-in-userspace-mode"
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch isOpen, err := isUserspace(r.Context()); {
		case err != nil:
			o.Log.Warn("the web UI is closed, because the mode of tailscaled is unknown", "err", err)
			forbid(w, "The web UI is closed, because Tailscale on "+o.Host+" may run in userspace mode. Its controller's log says more. "+remedy)
		case isOpen:
			forbid(w, "The web UI is closed, because Tailscale on "+o.Host+" runs in userspace mode, and would let your whole tailnet in. "+remedy)
		default:
			next.ServeHTTP(w, r)
		}
	})
}
