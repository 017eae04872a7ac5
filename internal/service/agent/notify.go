package agent

import (
	"context"
	"io"
	"net/http"
)

// maxNotify bounds the answer to GET /v1/notify, in bytes.
const maxNotify = 4 << 20

// serveNotify answers GET /v1/notify with what this host knows about notifications.
func (a *Agent) serveNotify(w http.ResponseWriter, req *http.Request) {
	if a.o.Notify.Status == nil {
		http.NotFound(w, req)
		return
	}
	a.writeJSON(w, a.o.Notify.Status())
}

// Notify reads what a host knows about notifications.
func (c *Client) Notify(ctx context.Context, name string, status any) error {
	return c.call(ctx, name, request{method: http.MethodGet, path: "/v1/notify"}, decodeJSON(status, maxNotify))
}

// serveHeartbeat answers POST /v1/heartbeat. Any host may ask, because Options.Notify.Heartbeat checks etcd itself.
func (a *Agent) serveHeartbeat(w http.ResponseWriter, req *http.Request) {
	if a.o.Notify.Heartbeat == nil {
		http.NotFound(w, req)
		return
	}
	switch hasURL, err := a.o.Notify.Heartbeat(req.Context()); {
	case err != nil:
		http.Error(w, clip(err.Error()), http.StatusBadGateway)
	case !hasURL:
		http.NotFound(w, req)
	}
}

// Heartbeat has a host send one. hasURL is false if the host has no URL, or does not answer.
func (c *Client) Heartbeat(ctx context.Context, name string) (hasURL bool, err error) {
	err = c.call(ctx, name, request{method: http.MethodPost, path: "/v1/heartbeat"}, func(io.Reader) error { return nil })
	if statusOf(err) == http.StatusNotFound {
		return false, nil
	}
	return err == nil || statusOf(err) == http.StatusBadGateway, err
}
