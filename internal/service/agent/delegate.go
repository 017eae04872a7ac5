package agent

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/text"
	"suffrage/membership/host"
)

// Call is what a host without etcd's certificates delegates to the agent of a voter, or a voter's request for
// a part of a bug report.
type Call struct {
	// From is the caller's name in the roster. Its key has proven it.
	From string
	// Verb names the call, and Args are its arguments as JSON.
	Verb string
	Args []byte
	// Tell sends a line of progress to the caller.
	Tell func(line string)
}

// ErrNotDelegated means that an agent began nothing. Another one may take the call.
var ErrNotDelegated = errors.New("its agent does not take the call")

// CallError is the error with which a delegated call ended.
type CallError struct{ Text advice.Text }

func (e *CallError) Error() string { return e.Text.String() }

// callLine is one line of the answer to a call. The last one has Done.
type callLine struct {
	Progress string          `json:"progress,omitempty"`
	Done     bool            `json:"done,omitempty"`
	Result   json.RawMessage `json:"result,omitempty"`
	Error    string          `json:"error,omitempty"`
	// Advice is Error with its commands as values.
	Advice advice.Text `json:"advice,omitempty"`
}

const (
	// maxCalls is how many calls of one host may run at a time.
	maxCalls = 4
	// maxAnswer bounds the answer to a call, in bytes. The largest one has the inputs of a decision.
	maxAnswer = 64 << 20
	// lineTimeout is how long a caller may take to read one line.
	lineTimeout = time.Minute
)

// callCounts counts the running calls of each host.
type callCounts struct {
	mu      sync.Mutex
	running map[string]int
}

// tryAdd changes a host's count. It returns false instead if that would exceed maxCalls.
func (c *callCounts) tryAdd(name string, n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil {
		c.running = map[string]int{}
	}
	if c.running[name]+n > maxCalls {
		return false
	}
	c.running[name] += n
	return true
}

// serveCall answers POST /v1/delegate/VERB. It carries out a Call for another host, and streams the progress
// and the result. The call ends if its caller goes away.
func (a *Agent) serveCall(w http.ResponseWriter, req *http.Request) {
	from, err := identity.PeerName(*req.TLS, a.roster.Load())
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	args, err := io.ReadAll(http.MaxBytesReader(w, req.Body, host.MaxOrder))
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	case a.o.Calls.Delegate == nil:
		http.Error(w, "it acts for no other host", http.StatusNotImplemented)
		return
	case !a.calls.tryAdd(from, 1):
		http.Error(w, fmt.Sprintf("%d calls of %s are running", maxCalls, from), http.StatusTooManyRequests)
		return
	}
	defer a.calls.tryAdd(from, -1)

	var mu sync.Mutex // progress may come from timers, also after the end
	ended, stream := false, http.NewResponseController(w)
	lines, flush := json.NewEncoder(w), func() error { return nil }
	if req.Header.Get("Accept-Encoding") == "gzip" { // a new connection carries only 14 kB in its first round trip
		w.Header().Set("Content-Encoding", "gzip")
		packer := gzip.NewWriter(w)
		defer packer.Close()
		lines, flush = json.NewEncoder(packer), packer.Flush
	}
	send := func(line callLine) {
		mu.Lock()
		defer mu.Unlock()
		if ended {
			return
		}
		ended = line.Done
		// A caller that is gone ends the request's context, so errors need no handling.
		_ = stream.SetWriteDeadline(time.Now().Add(lineTimeout))
		_ = lines.Encode(line)
		_ = flush()
		_ = stream.Flush()
		_ = stream.SetWriteDeadline(time.Time{}) // a drain can take long
	}
	send(callLine{})
	progress := func(line string) { send(callLine{Progress: line}) }
	result, err := a.o.Calls.Delegate(req.Context(), Call{from, req.PathValue("verb"), args, progress})
	last := callLine{Done: true}
	var encodeErr error
	last.Result, encodeErr = json.Marshal(result)
	if err := errors.Join(err, encodeErr); err != nil {
		why := advice.Of(err)
		last.Error, last.Advice = why.Plain(), why.OmitIfWords()
	}
	send(last)
}

// Delegate has the agent of a host carry out a call, and decodes its result. The error is a
// *CallError if the call failed there; the result is decoded then too. It wraps ErrNotDelegated if
// nothing was begun. After any other error the outcome is unknown.
func (c *Client) Delegate(ctx context.Context, name, verb string, args, result any, tell func(string)) error {
	h, err := c.findHost(name)
	if err != nil {
		return fmt.Errorf("%s: %w: %w", name, ErrNotDelegated, err)
	}
	body, err := json.Marshal(args)
	if err != nil {
		return err
	}
	resp, err := c.send(ctx, h, request{method: http.MethodPost, path: "/v1/delegate/" + verb, body: bytes.NewReader(body), gzip: true})
	switch status, refused := errors.AsType[*statusError](err); {
	case refused && status.code == http.StatusNotFound:
		return fmt.Errorf("%s: %w: upgrade Suffrage there", name, ErrNotDelegated)
	case refused:
		return fmt.Errorf("%s: %w: %s", name, ErrNotDelegated, status.text)
	case err != nil:
		return fmt.Errorf("%s: %w", name, c.explainError(ctx, err, h))
	}
	defer resp.Body.Close()
	answer := io.LimitReader(resp.Body, maxAnswer)
	if resp.Header.Get("Content-Encoding") == "gzip" {
		if answer, err = gzip.NewReader(answer); err != nil {
			return fmt.Errorf("%s: its answer broke off: %w", name, err)
		}
	}
	for lines := json.NewDecoder(io.LimitReader(answer, maxAnswer)); ; {
		var line callLine
		if err := lines.Decode(&line); err != nil {
			return fmt.Errorf("%s: its answer broke off: %w", name, err)
		}
		if line.Progress != "" {
			tell(text.Lines(line.Progress))
		}
		if !line.Done {
			continue
		}
		if err := json.Unmarshal(line.Result, result); err != nil && line.Error == "" {
			return fmt.Errorf("%s: read its answer: %w", name, err)
		}
		if line.Error != "" {
			return &CallError{line.Advice.Or(text.Lines(line.Error))}
		}
		return nil
	}
}
