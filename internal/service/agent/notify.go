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
