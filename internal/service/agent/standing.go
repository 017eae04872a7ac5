package agent

import (
	"context"
	"net/http"

	"suffrage/membership/host"
)

// serveStanding answers GET /v1/standing with whether this host has data of a cluster. It reads the files
// now, because the last round may be out of date.
func (a *Agent) serveStanding(w http.ResponseWriter, req *http.Request) {
	if a.o.Standing == nil {
		http.Error(w, "this agent does not know where its host keeps a datastore", http.StatusNotImplemented)
		return
	}
	s, err := a.o.Standing()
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
