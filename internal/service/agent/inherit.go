package agent

import (
	"context"
	"net/http"

	"suffrage/internal/base/identity"
)

// maxInheritance bounds the answer to GET /v1/inheritance, in bytes.
const maxInheritance = 256 << 10

// serveInheritance answers GET /v1/inheritance with what a new voter gets from this host. The answer has
// secrets, so Options.Inheritance learns who asks.
func (a *Agent) serveInheritance(w http.ResponseWriter, req *http.Request) {
	caller, err := identity.PeerName(*req.TLS, a.roster.Load())
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	if a.o.Inheritance == nil {
		http.NotFound(w, req)
		return
	}
	values, err := a.o.Inheritance(req.Context(), caller)
	if err != nil {
		http.Error(w, clip(err.Error()), http.StatusForbidden)
		return
	}
	a.writeJSON(w, values)
}

// Inheritance reads what a host gives to a new voter. If its agent is too old for that, values stays as it is.
func (c *Client) Inheritance(ctx context.Context, name string, values any) error {
	err := c.call(ctx, name, request{method: http.MethodGet, path: "/v1/inheritance"}, decodeJSON(values, maxInheritance))
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	return err
}
