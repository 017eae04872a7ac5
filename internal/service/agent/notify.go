package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// maxNotify bounds the answer to GET /v1/notify, in bytes.
const maxNotify = 4 << 20

// serveNotify answers GET /v1/notify with what this host knows about notifications.
func (a *Agent) serveNotify(w http.ResponseWriter, req *http.Request) {
	if a.o.Notify == nil {
		http.NotFound(w, req)
		return
	}
	a.writeJSON(w, a.o.Notify())
}

// Notify reads what a host knows about notifications. If its agent is too old for them, status stays as it is.
func (c *Client) Notify(ctx context.Context, name string, status any) error {
	h, ok := c.roster().ByName(name)
	if !ok {
		return fmt.Errorf("agent: the roster has no host %s", name)
	}
	answer, err := c.sendRequest(ctx, h, http.MethodGet, "/v1/notify", nil, nil)
	if e, is := errors.AsType[*statusError](err); is && e.code == http.StatusNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	defer answer.Close()
	return json.NewDecoder(io.LimitReader(answer, maxNotify)).Decode(status)
}

// serveHeartbeat answers POST /v1/heartbeat. Any host may ask, because Options.Heartbeat checks etcd itself.
func (a *Agent) serveHeartbeat(w http.ResponseWriter, req *http.Request) {
	if a.o.Heartbeat == nil {
		http.NotFound(w, req)
		return
	}
	switch hasURL, err := a.o.Heartbeat(req.Context()); {
	case err != nil:
		http.Error(w, clip(err.Error()), http.StatusBadGateway)
	case !hasURL:
		http.NotFound(w, req)
	}
}

// Heartbeat has a host send one. hasURL is false if the host has no URL, is too old for heartbeats, or does not answer.
func (c *Client) Heartbeat(ctx context.Context, name string) (hasURL bool, err error) {
	h, ok := c.roster().ByName(name)
	if !ok {
		return false, fmt.Errorf("agent: the roster has no host %s", name)
	}
	answer, err := c.sendRequest(ctx, h, http.MethodPost, "/v1/heartbeat", nil, nil)
	if e, is := errors.AsType[*statusError](err); is && e.code == http.StatusNotFound {
		return false, nil
	} else if err != nil {
		return is && e.code == http.StatusBadGateway, err
	}
	return true, answer.Close()
}
