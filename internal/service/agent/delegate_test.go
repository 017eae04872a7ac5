package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"suffrage/internal/base/advice"
)

// A long answer takes several round trips on a new connection, unless it is compressed. Older programs
// neither ask for that nor do it.
func TestAnswerOfACallIsCompressed(t *testing.T) {
	f, state := newTestFleet(t, "h1", "h2", "h3"), strings.Repeat("reading ", 10_000)
	o := f.options("h2")
	o.Calls.Delegate = func(context.Context, Call) (any, error) { return state, nil }
	f.start(o)
	c := f.client("h1")
	h2, _ := c.roster().ByName("h2")
	for _, accepts := range []string{"gzip", ""} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+connectionName(h2)+"/v1/delegate/state", nil)
		req.Header.Set("Accept-Encoding", accepts)
		resp, err := c.transport.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if resp.Body.Close(); err != nil || (len(body) < len(state)) != (accepts == "gzip") {
			t.Errorf("the caller accepts %q, and gets %d bytes: %v", accepts, len(body), err)
		}
	}

	hostile(t, f, "h3", []string{"h2"}, func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Accept-Encoding") != "gzip" {
			t.Error("the client does not ask for compression")
		}
		fmt.Fprintf(w, "{}\n{\"done\":true,\"result\":%q}\n", state)
	})
	for _, name := range []string{"h2", "h3"} {
		var got string
		if err := c.Delegate(t.Context(), name, "state", nil, &got, nil); err != nil || got != state {
			t.Errorf("%s: %d bytes: %v", name, len(got), err)
		}
	}
}

func TestErrorOfACallKeepsItsCommands(t *testing.T) {
	f := newTestFleet(t, "h1", "h2", "h3")
	o := f.options("h2")
	o.Calls.Delegate = func(context.Context, Call) (any, error) {
		return nil, fmt.Errorf("h2: %w", advice.Errorf("see: %s", advice.Run("suffrage status")))
	}
	f.start(o)
	err := f.client("h1").Delegate(t.Context(), "h2", "state", nil, new(string), nil)
	if call, is := errors.AsType[*CallError](err); !is || !call.Text.Has("suffrage", "status") || call.Error() != "h2: see: suffrage status" {
		t.Errorf("the error is %#v", err)
	}
}
