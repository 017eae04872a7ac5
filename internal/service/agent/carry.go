package agent

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership"
)

// serveK3sBundle answers GET /v1/k3s-settings?operation=ID. The answer has secrets, so only the
// incoming host of the open operation gets it. The agent reads the journal itself.
func (a *Agent) serveK3sBundle(w http.ResponseWriter, req *http.Request) {
	caller, err := identity.PeerName(*req.TLS, a.roster.Load())
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	if a.o.K3s.Bundle == nil || a.o.K3s.OpenOperation == nil {
		http.Error(w, "this agent controls no K3s server", http.StatusNotImplemented)
		return
	}
	op, mark, err := a.o.K3s.OpenOperation(req.Context())
	if err != nil {
		http.Error(w, clip("it cannot read the journal or the marks: "+err.Error()), http.StatusServiceUnavailable)
		return
	}
	refusal := ""
	switch {
	case op == nil || op.In != caller || op.ID != req.URL.Query().Get("operation") || op.TurnedBack != "":
		refusal = "the journal does not say that this operation gives " + caller + " a vote"
	case !mark.IsEligible(): // the journal alone does not prove that the owner allows the vote
		refusal = fmt.Sprintf("%s is not marked eligible: to allow it a vote, run %s",
			caller, advice.Sudo("suffrage host eligible %s", caller).On(a.o.Host))
	}
	if refusal != "" {
		a.log.Warn("refused K3s's settings to a host that gets no vote", "to", caller, "why", refusal)
		http.Error(w, refusal, http.StatusForbidden)
		return
	}
	b, err := a.o.K3s.Bundle(req.Context())
	if err != nil {
		http.Error(w, clip(err.Error()), http.StatusInternalServerError)
		return
	}
	a.log.Info("sending K3s's settings", "to", caller, "op", op.ID, "keys", len(b.Items))
	a.writeJSON(w, b)
}

// K3sBundle gets the settings of a K3s server for the operation that gives this host a vote. It ends
// with the context.
func (c *Client) K3sBundle(ctx context.Context, name, operation string) (b k3sconfig.Bundle, err error) {
	h, err := c.findHost(name)
	if err != nil {
		return b, fmt.Errorf("agent: get K3s's settings from %s: %w", name, err)
	}
	get := request{method: http.MethodGet, path: "/v1/k3s-settings", query: url.Values{"operation": {operation}}}
	err = c.call(ctx, name, get, func(answer io.Reader) (err error) {
		b, err = k3sconfig.DecodeBundle(answer)
		return err
	})
	if err != nil {
		return b, fmt.Errorf("agent: %w", membership.WrapSettingsError(h.Name, h.AddrPort().String(), err))
	}
	return b, nil
}
