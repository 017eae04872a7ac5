package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/service/agent/reportcheck"
)

// BackupPath is the part of the API that Backups serves.
const BackupPath = "/v1/backups/"

// Backups is the agent's part in backups. Package backup has the protocol.
type Backups interface {
	// Facts never waits.
	Facts() *fitness.BackupFacts
	// Serve answers a request of a host whose key has proven its name.
	Serve(w http.ResponseWriter, req *http.Request, from string)
}

// serveBackups passes a request below BackupPath to Options.Backups, if it comes from a host of the roster.
func (a *Agent) serveBackups(w http.ResponseWriter, req *http.Request) {
	switch from, err := identity.PeerName(*req.TLS, a.roster.Load()); {
	case err != nil:
		http.Error(w, err.Error(), http.StatusForbidden)
	case a.o.Backups == nil:
		http.NotFound(w, req)
	default:
		a.o.Backups.Serve(w, req, from)
	}
}

// Backups sends a request below BackupPath to a host. The caller closes the answer. Its status is 2xx or 410:
// every other one is an error.
func (c *Client) Backups(ctx context.Context, name, method, path string, body io.Reader, size int64) (*http.Response, error) {
	h, ok := c.roster().ByName(name)
	if !ok {
		return nil, fmt.Errorf("the fleet has no host %.80q", name)
	}
	u := url.URL{Scheme: "https", Host: connectionName(h), Path: BackupPath + path}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, err
	}
	req.ContentLength = size
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, c.explainError(ctx, err, h)
	}
	if resp.StatusCode/100 == 2 || resp.StatusCode == http.StatusGone {
		return resp, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return nil, ErrNoBackups
	}
	why, _ := io.ReadAll(io.LimitReader(resp.Body, reportcheck.MaxText))
	return nil, &CallError{advice.From(clip(string(bytes.TrimSpace(why))))}
}

// ErrNoBackups means that an agent is too old for backups.
var ErrNoBackups = &CallError{advice.From("its agent knows no backups: upgrade Suffrage there")}
