package agent

import (
	"context"
	"net/http"
	"net/url"

	"suffrage/membership"
)

// serveRan answers GET /v1/ran?program=NAME with the result of the newest run of the owner's program.
func (a *Agent) serveRan(w http.ResponseWriter, req *http.Request) {
	if a.o.Ran == nil {
		http.Error(w, "this agent runs no programs of its owner", http.StatusNotImplemented)
		return
	}
	r, err := a.o.Ran(req.Context(), req.URL.Query().Get("program"))
	if err != nil {
		http.Error(w, clip(err.Error()), http.StatusInternalServerError)
		return
	}
	a.writeJSON(w, r)
}

// Ran asks the agent of a host how the newest run of the owner's program went there. It ends with the
// context.
func (c *Client) Ran(ctx context.Context, name, program string) (membership.Ran, error) {
	var r membership.Ran
	get := request{method: http.MethodGet, path: "/v1/ran", query: url.Values{"program": {program}}, about: program + " on"}
	err := c.call(ctx, name, get, decodeJSON(&r, maxSmallAnswer))
	return r, err
}
