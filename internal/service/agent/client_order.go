package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"suffrage/membership/host"
)

// ErrUnknown means that an order ended without an answer, or that it still goes on. It may have
// been carried out, so look before you repeat it.
var ErrUnknown = errors.New("agent: no answer to an order; it may have been carried out")

// Order gives an order to the agent of a host, and waits until it ends or the context does. Nil
// means that it is done. The errors:
//
//   - *host.OrderError: the order was refused, or it began and failed. It is also a
//     *host.LowerTermError if another controller holds the Lease;
//   - ErrUnknown: there was no answer;
//   - any other error: the order was not given.
func (c *Client) Order(ctx context.Context, name string, o host.Order) error {
	if err := o.Validate(); err != nil {
		return err
	}
	h, err := c.findHost(name)
	if err != nil {
		return fmt.Errorf("agent: order to %s: %w", name, err)
	}
	fail := func(err error) error {
		return fmt.Errorf("agent: order to host %s at %s: %s: %w", h.Name, h.AddrPort(), o, err)
	}
	var last orderState
	if err := c.call(ctx, name, request{method: http.MethodGet, path: "/v1/order"}, decodeJSON(&last, host.MaxOrder)); err != nil {
		return fail(err)
	}
	body, err := json.Marshal(o)
	if err != nil {
		return fail(err)
	}
	query := url.Values{"after": {last.Last}}
	if !o.Deadline.IsZero() {
		// The agent counts from its answer above, which was earlier. So its deadline is never later than this one.
		query.Set("within", time.Until(o.Deadline).Truncate(time.Millisecond).String())
	}
	var r host.Result
	post := request{method: http.MethodPost, path: "/v1/order", query: query, body: bytes.NewReader(body)}
	if err := c.call(ctx, name, post, decodeJSON(&r, host.MaxOrder)); statusOf(err) != 0 {
		return fail(err)
	} else if err != nil {
		return fail(fmt.Errorf("%w: %w", ErrUnknown, err))
	}
	switch r.Outcome {
	case host.Done:
		return nil
	case host.UnderWay:
		return fail(ErrUnknown)
	case host.Refused, host.Failed:
		r.Reason = clip(r.Reason)
		return r.Err(name, o)
	}
	return fail(fmt.Errorf("%w: the answer's outcome is %.40q", ErrUnknown, r.Outcome))
}
