package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/service/agent/reportcheck"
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
	h, ok := c.roster().ByName(name)
	if !ok {
		return fmt.Errorf("agent: order to %s: the roster has no host of that name", name)
	}
	fail := func(err error) error {
		return fmt.Errorf("agent: order to host %s at %s: %s: %w", h.Name, h.AddrPort(), o, err)
	}
	var last orderState
	if err := c.requestJSON(ctx, h, http.MethodGet, "/v1/order", url.Values{}, nil, &last); err != nil {
		return fail(c.explainError(ctx, err, h))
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
	if err := c.requestJSON(ctx, h, http.MethodPost, "/v1/order", query, body, &r); err != nil {
		if status, ok := errors.AsType[*statusError](err); ok {
			return fail(status)
		}
		return fail(fmt.Errorf("%w: %w", ErrUnknown, c.explainError(ctx, err, h)))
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

// statusError is an answer with an HTTP error status. Nothing was begun.
type statusError struct {
	code int
	text string
}

func (e *statusError) Error() string { return fmt.Sprintf("it answers %d: %s", e.code, e.text) }

// requestJSON sends one small request to a host's agent, and decodes the JSON answer.
func (c *Client) requestJSON(ctx context.Context, h identity.RosterHost, method, path string, q url.Values, body []byte, into any) error {
	answer, err := c.sendRequest(ctx, h, method, path, q, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	data, err := io.ReadAll(io.LimitReader(answer, host.MaxOrder))
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// sendRequest sends one small request, and returns the body of the answer. Close it when done. Any status
// but 200 is a *statusError.
func (c *Client) sendRequest(ctx context.Context, h identity.RosterHost, method, path string, q url.Values, body []byte) (io.ReadCloser, error) {
	u := url.URL{Scheme: "https", Host: connectionName(h), Path: path, RawQuery: q.Encode()}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	// Without GetBody, a request whose connection broke is never sent a second time.
	req.GetBody = nil
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		b, _ := io.ReadAll(io.LimitReader(resp.Body, reportcheck.MaxText))
		return nil, &statusError{resp.StatusCode, clip(strings.TrimSpace(string(b)))}
	}
	return resp.Body, nil
}
