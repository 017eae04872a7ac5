package agent

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"

	"suffrage/internal/base/identity"
	"suffrage/internal/host/tailnet"
)

const whoisPath = "/v1/whois"

// serveWhois asks tailscaled for this host's controller, whose sandbox allows no Unix socket.
func (a *Agent) serveWhois(w http.ResponseWriter, req *http.Request) {
	if peer, err := identity.PeerName(*req.TLS, a.roster.Load()); err != nil || peer != a.o.Host {
		http.Error(w, "only this host may ask its tailscaled", http.StatusForbidden)
		return
	}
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
