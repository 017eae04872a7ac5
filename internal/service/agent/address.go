package agent

import (
	"context"
	"net/http"

	"suffrage/internal/base/identity"
)

// addressSupport is what a host's Suffrage knows of the virtual IP's protocol.
type addressSupport struct {
	Quiet bool `json:"quiet"`
}

// serveAddress answers GET /v1/address with the features of the virtual IP's protocol that this version has.
func (a *Agent) serveAddress(w http.ResponseWriter, _ *http.Request) {
	a.writeJSON(w, addressSupport{Quiet: true})
}

// KnowsQuietAddress reports whether a host's Suffrage can challenge a quiet record of the virtual IP.
func (c *Client) KnowsQuietAddress(ctx context.Context, h identity.RosterHost) (bool, error) {
	var s addressSupport
	err := c.call(ctx, h.Name, request{method: http.MethodGet, path: "/v1/address"}, decodeJSON(&s, maxSmallAnswer))
	if statusOf(err) == http.StatusNotFound {
		return false, nil
	}
	return s.Quiet, err
}
