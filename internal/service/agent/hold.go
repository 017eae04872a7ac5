package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"suffrage/internal/base/identity"
)

const holdPath = "/v1/hold"

// LocalHold is a prepared hold of this host's writes. It ends with the context of its preparation.
type LocalHold interface {
	// Limit is how long it can last.
	Limit() time.Duration
	// Begin holds new requests, and returns once the leader has the earlier writes.
	Begin(context.Context) error
	// AwaitMove returns once the hold is no longer needed.
	AwaitMove(context.Context)
}

// holdAnswer is sent twice: when the hold is prepared, and when it has begun.
type holdAnswer struct {
	LimitMS int64  `json:"limit_ms,omitempty"`
	Error   string `json:"error,omitempty"`
}

// serveHold answers POST /v1/hold?term=N. The end of the request's body begins the hold. The hold cannot outlast the request, so it
// ends if its sender dies.
func (a *Agent) serveHold(w http.ResponseWriter, req *http.Request) {
	ctx := req.Context()
	sender, err := identity.PeerName(*req.TLS, a.roster.Load())
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	term, err := strconv.ParseUint(req.URL.Query().Get("term"), 10, 64)
	if err != nil {
		http.Error(w, "term: want the term of the Lease, or 0", http.StatusBadRequest)
		return
	}
	if a.o.Etcd.PrepareHold == nil {
		http.Error(w, "this agent holds no writes", http.StatusNotImplemented)
		return
	}
	answer := func(said holdAnswer, err error) (goesOn bool) {
		if err != nil {
			said.Error = clip(err.Error())
			a.log.Warn("this host's writes are not held while the leader moves", "by", sender, "term", term, "err", err)
		}
		a.writeJSON(w, said)
		return http.NewResponseController(w).Flush() == nil && err == nil
	}

	hold, err := a.o.Etcd.PrepareHold(ctx, sender, term)
	if err != nil {
		answer(holdAnswer{}, err)
		return
	}
	if !answer(holdAnswer{LimitMS: hold.Limit().Milliseconds()}, nil) {
		return
	}
	if _, err := req.Body.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		return // the move has gone on without this host, or the server's timeout for a request has passed
	}
	ctx, cancel := context.WithTimeout(ctx, hold.Limit())
	defer cancel()
	if answer(holdAnswer{}, hold.Begin(ctx)) {
		hold.AwaitMove(ctx)
	}
}

// RemoteHold is a prepared hold of another host's writes.
type RemoteHold struct {
	// Limit is how long it can last.
	Limit time.Duration

	request io.Closer
	answers *json.Decoder
}

// PrepareHold asks a voter's agent to get ready to hold its writes. term is that of the Lease. It is 0 if this host's member leads
// and is about to stop. The hold ends with the context at the latest.
func (c *Client) PrepareHold(ctx context.Context, name string, term uint64) (*RemoteHold, error) {
	h, err := c.findHost(name)
	if err != nil {
		return nil, err
	}
	body, open := io.Pipe()
	context.AfterFunc(ctx, func() { open.CloseWithError(context.Cause(ctx)) })
	resp, err := c.send(ctx, h, request{method: http.MethodPost, path: holdPath, query: url.Values{"term": {fmt.Sprint(term)}}, body: body})
	switch {
	case statusOf(err) == http.StatusNotFound:
		return nil, errors.New("its agent is older than 0.4.0")
	case err != nil:
		return nil, fmt.Errorf("its agent at %s: %w", h.AddrPort(), err)
	}
	context.AfterFunc(ctx, func() { resp.Body.Close() })
	hold := &RemoteHold{request: open, answers: json.NewDecoder(io.LimitReader(resp.Body, maxSmallAnswer))}
	answer, err := hold.readAnswer()
	hold.Limit = time.Duration(answer.LimitMS) * time.Millisecond
	return hold, err
}

// Begin returns once the host holds new requests, and the leader has its earlier writes.
func (h *RemoteHold) Begin() error {
	if err := h.request.Close(); err != nil {
		return err
	}
	_, err := h.readAnswer()
	return err
}

func (h *RemoteHold) readAnswer() (answer holdAnswer, err error) {
	if err := h.answers.Decode(&answer); err != nil {
		return answer, fmt.Errorf("its agent does not answer: %w", err)
	}
	if answer.Error != "" {
		return answer, errors.New(clip(answer.Error))
	}
	return answer, nil
}
