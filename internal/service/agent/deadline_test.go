package agent

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/membership/host"
)

// The deadline counts by the agent's clock, from its answer to the sender's first request.
func TestOrderDeadline(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	s, _ := newSlowServer(t)
	o := f.options("h2")
	o.Etcd.Server = s
	a := f.start(o)
	var now atomic.Int64
	a.orders.mu.Lock()
	a.orders.now = now.Load
	a.orders.mu.Unlock()
	c, fence := f.client("h1"), orderOf(membership.Fence, 1)
	body, err := json.Marshal(fence)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		within string // an older controller sends none
		delay  time.Duration
		want   membership.Code
	}{
		{"", 29 * time.Second, ""},
		{"", 30 * time.Second, host.LateOrder},
		{"5s", 4 * time.Second, ""},
		{"5s", 5 * time.Second, host.LateOrder},
		{"2m", 119 * time.Second, ""},
		{"24h", 2 * time.Minute, host.LateOrder},
		{"-1s", 0, host.LateOrder},
		{"soon", 0, host.BadOrder},
	} {
		query := url.Values{"after": {a.orders.stampedLastID()}}
		if tt.within != "" {
			query.Set("within", tt.within)
		}
		now.Add(tt.delay.Microseconds())
		var r host.Result
		post := request{method: http.MethodPost, path: "/v1/order", query: query, body: bytes.NewReader(body)}
		if err := c.call(t.Context(), "h2", post, decodeJSON(&r, host.MaxOrder)); err != nil || r.Code != tt.want {
			t.Errorf("within %q, %s late: %+v, %v; want the code %q", tt.within, tt.delay, r, err, tt.want)
		}
	}

	fence.Deadline = time.Now()
	err = c.Order(t.Context(), "h2", fence)
	if e, ok := errors.AsType[*host.OrderError](err); !ok || e.Result.Code != host.LateOrder || e.Result.Outcome != host.Refused {
		t.Errorf("the client's deadline has passed: %v", err)
	}
}
