package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"suffrage/internal/base/identity"
	"suffrage/internal/service/agent/reportcheck"
	"suffrage/membership/host"
)

// maxSmallAnswer limits the answers that have no limit of their own, in bytes.
const maxSmallAnswer = host.MaxOrder

// request is one HTTP request to an agent.
type request struct {
	method, path string
	query        url.Values
	body         io.Reader
	// size is the length of a body that is not in memory.
	size int64
	// mayRepeat lets the transport send the body again after its connection broke.
	mayRepeat bool
	// gzip allows a compressed answer. The caller unpacks it.
	gzip bool
	// accepts reports whether a status other than 200 is a success. It may be nil.
	accepts func(status int) bool
	// about, such as "standing of", makes the errors of call name the request, the host and its address.
	about string
}

// call sends a request to the agent of a host, and passes the answer to read. If the agent did not answer, the
// error has the next step.
func (c *Client) call(ctx context.Context, name string, r request, read func(io.Reader) error) error {
	h, err := c.findHost(name)
	if err != nil {
		return err
	}
	resp, err := c.send(ctx, h, r)
	if err == nil {
		defer resp.Body.Close()
		err = read(resp.Body)
	}
	if err != nil && statusOf(err) == 0 {
		err = c.explainError(ctx, err, h)
	}
	if err != nil && r.about != "" {
		err = fmt.Errorf("agent: %s host %s at %s: %w", r.about, h.Name, h.AddrPort(), err)
	}
	return err
}

// decodeJSON returns a reader for call. It decodes an answer of at most limit bytes.
func decodeJSON(into any, limit int64) func(io.Reader) error {
	return func(answer io.Reader) error {
		data, err := io.ReadAll(io.LimitReader(answer, limit))
		if err != nil {
			return err
		}
		return json.Unmarshal(data, into)
	}
}

// findHost returns a host's entry in the host list.
func (c *Client) findHost(name string) (identity.RosterHost, error) {
	h, ok := c.roster().ByName(name)
	if !ok {
		return h, fmt.Errorf("the fleet has no host %.80q", name)
	}
	return h, nil
}

// send is the part of call that streams and long answers need. The caller closes the answer's body, and explains
// an error. A status that is no success is a *statusError.
func (c *Client) send(ctx context.Context, h identity.RosterHost, r request) (*http.Response, error) {
	u := url.URL{Scheme: "https", Host: connectionName(h), Path: r.path, RawQuery: r.query.Encode()}
	req, err := http.NewRequestWithContext(ctx, r.method, u.String(), r.body)
	if err != nil {
		return nil, err
	}
	if r.size != 0 {
		req.ContentLength = r.size
	}
	if !r.mayRepeat {
		req.GetBody = nil
	}
	if r.gzip {
		req.Header.Set("Accept-Encoding", "gzip")
	}
	resp, err := c.transport.RoundTrip(req) // http.Client would follow redirects and keep cookies
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK || r.accepts != nil && r.accepts(resp.StatusCode) {
		return resp, nil
	}
	defer resp.Body.Close()
	why, _ := io.ReadAll(io.LimitReader(resp.Body, reportcheck.MaxText))
	return nil, &statusError{resp.StatusCode, clip(strings.TrimSpace(string(why)))}
}

// statusError is an answer with an HTTP error status. Nothing was begun.
type statusError struct {
	code int
	text string
}

func (e *statusError) Error() string { return fmt.Sprintf("it answers %d: %s", e.code, e.text) }

// statusOf returns the HTTP status of a *statusError, and 0 for any other error.
func statusOf(err error) int {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status.code
	}
	return 0
}
