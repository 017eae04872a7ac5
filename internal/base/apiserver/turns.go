package apiserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
)

// readyTime is how long servers have to say that they are ready, on a LAN. Each reads from etcd for that.
const readyTime = 3 * time.Second

// headStart is how long only one server at a time is asked whether it is ready.
const headStart = 300 * time.Millisecond

// readyPause lies between two checks of one server.
const readyPause = 500 * time.Millisecond

// errNoServer means that no host runs an API server that is ready.
var errNoServer = errors.New("no host has an API server that is ready")

// turns sends requests to one of several servers: the one that answered last, or else the first
// that says it is ready. After a failure the next request goes elsewhere. Only a read is sent again.
type turns struct {
	http.RoundTripper
	servers func() []string // addresses, without a port
	// hint was ready a short time ago. Only reads try it, and search for another server if it fails.
	hint string
	// local is this host's address, or "". Requests return to its server.
	local string

	mu     sync.Mutex
	last   string
	chosen time.Time // when last was set, or the local server was last checked
}

func (t *turns) RoundTrip(req *http.Request) (*http.Response, error) {
	t.mu.Lock()
	at := t.last
	t.mu.Unlock()
	if at == "" && t.hint != "" && req.Method == http.MethodGet {
		resp, err := t.RoundTripper.RoundTrip(to(req, t.hint))
		switch {
		case err != nil:
		case resp.StatusCode >= http.StatusInternalServerError:
			resp.Body.Close()
		default:
			t.keep("", t.hint)
			return resp, nil
		}
	}
	if at == "" {
		if at = t.ready(req); at == "" {
			return nil, errNoServer
		}
		t.keep("", at)
	}
	t.returnToLocal(req, at)
	resp, err := t.send(req, at)
	if err != nil && req.Method == http.MethodGet && req.Context().Err() == nil { // a swap or an undo may have stopped it
		if other := t.ready(req); other != "" {
			t.keep("", other)
			return t.send(req, other)
		}
	}
	return resp, err
}

// send asks one server, and forgets it if it does not serve.
func (t *turns) send(req *http.Request, at string) (*http.Response, error) {
	resp, err := t.RoundTripper.RoundTrip(to(req, at))
	if err != nil {
		t.keep(at, "")
		return nil, fmt.Errorf("%s: %w", at, err)
	}
	if resp.StatusCode == http.StatusServiceUnavailable { // also a K3s server whose API server is off
		t.keep(at, "")
	}
	return resp, nil
}

// FindReady returns the address and port of one of Servers that is ready, or "". It prefers Ready.
func (c Config) FindReady(ctx context.Context) string {
	t := &turns{servers: c.Servers, hint: c.Ready}
	c.Servers = nil
	cfg, err := c.Server()
	if err != nil || t.servers == nil {
		return ""
	}
	cfg.Wrap(func(rt http.RoundTripper) http.RoundTripper {
		t.RoundTripper = rt
		return t
	})
	client, err := raw(cfg)
	if err != nil {
		return ""
	}
	defer client.Close()
	ctx, cancel := rtt.WithTimeout(ctx, 2*readyTime, 2*(rtt.Connect+rtt.Quorum))
	defer cancel()
	if _, err := client.Verb("GET").AbsPath("/readyz").DoRaw(ctx); err != nil {
		return ""
	}
	return t.last
}

// keep changes which server is used, unless somebody else did meanwhile.
func (t *turns) keep(was, is string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == was {
		t.last, t.chosen = is, time.Now()
	}
}

// ready gives the first server that can serve. One that refuses the token can: it says what is wrong.
//
// An API server logs an error for each check that is cancelled. So on a LAN the others are asked only if the first one
// fails or is late.
func (t *turns) ready(req *http.Request) string {
	servers := slices.Clone(t.servers())
	if i := slices.Index(servers, t.local); i > 0 {
		servers[0], servers[i] = servers[i], servers[0]
	}
	ctx, cancel := rtt.WithTimeout(req.Context(), readyTime, rtt.Connect+rtt.Quorum)
	defer cancel()

	found, asked := make(chan string, len(servers)), 0
	askUpTo := func(count int) {
		for ; asked < min(count, len(servers)); asked++ {
			at := net.JoinHostPort(servers[asked], req.URL.Port())
			go func() {
				if !t.isReady(ctx, at, req.Header.Get("Authorization")) {
					at = ""
				}
				found <- at
			}()
		}
	}
	askUpTo(1)
	if rtt.Slowest() > 0 {
		askUpTo(len(servers))
	}

	late := time.After(headStart)
	for failed := 0; failed < len(servers); {
		select {
		case <-late:
			askUpTo(len(servers))
		case at := <-found:
			if at != "" {
				return at
			}
			failed++
			askUpTo(asked + 1)
		}
	}
	return ""
}

// isReady asks one server. A server gives etcd two seconds for this check, and on a slow link one lost packet
// can use them up. So there it asks again after a failed check, until ctx ends.
func (t *turns) isReady(ctx context.Context, at, authorization string) bool {
	for {
		status := t.readyStatus(ctx, at, authorization)
		mayBeLate := status == http.StatusInternalServerError && rtt.Slowest() > 0
		if !mayBeLate || !poll.Sleep(ctx, readyPause) {
			return status != 0 && status < http.StatusInternalServerError
		}
	}
}

// readyStatus returns the HTTP status of a server's /readyz, or 0 if it does not answer.
func (t *turns) readyStatus(ctx context.Context, at, authorization string) int {
	ask, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+at+"/readyz", nil)
	if err != nil {
		return 0
	}
	ask.Header.Set("Authorization", authorization)

	resp, err := t.RoundTripper.RoundTrip(ask)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, maxAnswer)) // it only keeps the connection
	return resp.StatusCode
}

func to(req *http.Request, at string) *http.Request {
	req = req.Clone(req.Context())
	req.URL.Host, req.Host = at, ""
	return req
}

// WrappedRoundTripper is how Client.Close finds the connections.
func (t *turns) WrappedRoundTripper() http.RoundTripper { return t.RoundTripper }
