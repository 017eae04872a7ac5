package agent

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"suffrage/fitness"
	"suffrage/internal/service/agent/reportcheck"
	"suffrage/membership"
	"suffrage/membership/host"
)

// Settings follows the settings of the agent's host.
type Settings interface {
	// Facts returns at once. Nobody changes the result afterwards.
	Facts() *fitness.SettingsFacts
	// Refresh copies the shared settings from etcd.
	Refresh(context.Context) error
	// Reload restarts the agent and the controller if their settings have changed. It refuses unless etcd
	// says that this host is in that maintenance, for a restart.
	Reload(ctx context.Context, downtime string) error
}

// serveSettings answers POST /v1/settings by copying the shared settings from etcd. With ?reload=DOWNTIME it
// restarts the services whose settings have changed instead. A request carries no values: the agent reads
// them itself.
func (a *Agent) serveSettings(w http.ResponseWriter, req *http.Request) {
	if a.o.Settings == nil {
		http.NotFound(w, req)
		return
	}
	var err error
	if downtime := req.URL.Query().Get("reload"); downtime == "" {
		err = a.o.Settings.Refresh(req.Context())
	} else if err = a.o.Settings.Reload(req.Context(), downtime); err == nil {
		a.excuseOrder(membership.Restart)(host.Result{Outcome: host.Done})
	}
	if err != nil {
		http.Error(w, clip(err.Error()), http.StatusInternalServerError)
		return
	}
	a.writeJSON(w, a.o.Settings.Facts())
}

// RefreshSettings has a host's agent copy the shared settings from etcd now.
func (c *Client) RefreshSettings(ctx context.Context, name string) (*fitness.SettingsFacts, error) {
	return c.postSettings(ctx, name, nil)
}

// Reload restarts the agent and the controller of a host in maintenance, if their settings have changed.
func (c *Client) Reload(ctx context.Context, name, downtime string) error {
	_, err := c.postSettings(ctx, name, url.Values{"reload": {downtime}})
	return err
}

// postSettings has a host's agent refresh or reload its settings, and returns the checked result.
func (c *Client) postSettings(ctx context.Context, name string, q url.Values) (*fitness.SettingsFacts, error) {
	f := &fitness.SettingsFacts{}
	err := c.call(ctx, name, request{method: http.MethodPost, path: "/v1/settings", query: q}, decodeJSON(f, maxSmallAnswer))
	if err != nil {
		return nil, fmt.Errorf("agent: settings of %s: %w", name, err)
	}
	if reason := reportcheck.SettingsProblem(f); reason != "" {
		return nil, &reportcheck.InvalidError{Host: name, Reason: reason}
	}
	return f, nil
}

// MaxSettingsText is the longest key, value or problem in a report, in bytes.
const MaxSettingsText = reportcheck.MaxSettingsText
