package agent

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"

	"suffrage/internal/base/identity"
	"suffrage/internal/host/tailnet"
	"suffrage/membership/host"
	"suffrage/membership/rollout"
)

// serveStanding answers GET /v1/standing with whether this host has data of a cluster. It reads the files
// now, because the last round may be out of date.
func (a *Agent) serveStanding(w http.ResponseWriter, req *http.Request) {
	if a.o.Etcd.Standing == nil {
		http.Error(w, "this agent does not know where its host keeps a datastore", http.StatusNotImplemented)
		return
	}
	s, err := a.o.Etcd.Standing()
	if err != nil {
		http.Error(w, clip(err.Error()), http.StatusInternalServerError)
		return
	}
	a.writeJSON(w, s)
}

// Standing asks a host's agent whether that host has data of any cluster. It ends with the context.
func (c *Client) Standing(ctx context.Context, name string) (host.Standing, error) {
	var s host.Standing
	err := c.call(ctx, name, request{method: http.MethodGet, path: "/v1/standing", about: "standing of"}, decodeJSON(&s, maxSmallAnswer))
	return s, err
}

// serveRan answers GET /v1/ran?program=NAME with the result of the newest run of the owner's program.
func (a *Agent) serveRan(w http.ResponseWriter, req *http.Request) {
	if a.o.Maintenance.Ran == nil {
		http.Error(w, "this agent runs no programs of its owner", http.StatusNotImplemented)
		return
	}
	r, err := a.o.Maintenance.Ran(req.Context(), req.URL.Query().Get("program"))
	if err != nil {
		http.Error(w, clip(err.Error()), http.StatusInternalServerError)
		return
	}
	a.writeJSON(w, r)
}

// Ran asks the agent of a host how the newest run of the owner's program went there. It ends with the
// context.
func (c *Client) Ran(ctx context.Context, name, program string) (rollout.Ran, error) {
	var r rollout.Ran
	get := request{method: http.MethodGet, path: "/v1/ran", query: url.Values{"program": {program}}, about: program + " on"}
	err := c.call(ctx, name, get, decodeJSON(&r, maxSmallAnswer))
	return r, err
}

const whoisPath, userspacePath = "/v1/whois", "/v1/tailscale-userspace"

// forOwnController admits only this host to a handler that asks tailscaled. Its controller's sandbox allows no Unix socket.
func (a *Agent) forOwnController(handler http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if peer, err := identity.PeerName(*req.TLS, a.roster.Load()); err != nil || peer != a.o.Host {
			http.Error(w, "only this host may ask its tailscaled", http.StatusForbidden)
			return
		}
		handler(w, req)
	}
}

// serveUserspace answers whether this host's tailscaled runs in userspace mode.
func (a *Agent) serveUserspace(w http.ResponseWriter, req *http.Request) {
	isUserspace, err := tailnet.IsUserspace(req.Context(), a.o.Config.TailscaleSocket)
	if err != nil {
		http.Error(w, clip(err.Error()), http.StatusServiceUnavailable)
		return
	}
	a.writeJSON(w, isUserspace)
}

// IsTailscaleUserspace asks the agent of the client's own host whether its tailscaled runs in userspace mode.
func (c *Client) IsTailscaleUserspace(ctx context.Context, self string) (isUserspace bool, err error) {
	if err := c.call(ctx, self, request{method: http.MethodGet, path: userspacePath}, decodeJSON(&isUserspace, maxSmallAnswer)); err != nil {
		return false, fmt.Errorf("agent: the mode of tailscaled on %s: %w", self, err)
	}
	return isUserspace, nil
}

// serveWhois answers which device of the tailnet has an address.
func (a *Agent) serveWhois(w http.ResponseWriter, req *http.Request) {
	address, err := netip.ParseAddr(req.URL.Query().Get("address"))
	if err != nil {
		http.Error(w, "address: want an IP address", http.StatusBadRequest)
		return
	}
	caller, err := tailnet.Whois(req.Context(), a.o.Config.TailscaleSocket, address)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	a.writeJSON(w, caller)
}

// Whois asks the agent of the client's own host which device of the tailnet has an address.
func (c *Client) Whois(ctx context.Context, self string, address netip.Addr) (caller tailnet.Caller, err error) {
	get := request{method: http.MethodGet, path: whoisPath, query: url.Values{"address": {address.String()}}}
	if err := c.call(ctx, self, get, decodeJSON(&caller, maxSmallAnswer)); err != nil {
		return tailnet.Caller{}, fmt.Errorf("agent: whois on %s: %w", self, err)
	}
	return caller, nil
}

// maxInheritance bounds the answer to GET /v1/inheritance, in bytes.
const maxInheritance = 256 << 10

// serveInheritance answers GET /v1/inheritance with what a new voter gets from this host. The answer has
// secrets, so Options.Calls.Inheritance learns who asks.
func (a *Agent) serveInheritance(w http.ResponseWriter, req *http.Request) {
	caller, err := identity.PeerName(*req.TLS, a.roster.Load())
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	if a.o.Calls.Inheritance == nil {
		http.NotFound(w, req)
		return
	}
	values, err := a.o.Calls.Inheritance(req.Context(), caller)
	if err != nil {
		http.Error(w, clip(err.Error()), http.StatusForbidden)
		return
	}
	a.writeJSON(w, values)
}

// Inheritance reads what a host gives to a new voter.
func (c *Client) Inheritance(ctx context.Context, name string, values any) error {
	return c.call(ctx, name, request{method: http.MethodGet, path: "/v1/inheritance"}, decodeJSON(values, maxInheritance))
}
