package agent

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
)

// listEvery is how often an agent asks another one for a newer list of hosts. It asks them in
// turn. The authority sends a new list to all agents at once, so only a host that was away
// needs this.
const listEvery = 30 * time.Second

// admitNonRosterPeers lets three kinds of peers outside the roster complete the TLS handshake. The fleet's
// CA may use the routes of the host list. Removed hosts may read them, to learn that they were removed.
// Hosts of a fleet that this host has replaced may only ask about that. Every other route requires that the
// peer is in the roster.
func (a *Agent) admitNonRosterPeers(c *tls.Config) {
	isHost := c.VerifyConnection
	c.VerifyConnection = func(state tls.ConnectionState) error {
		err := isHost(state)
		if err == nil || state.NegotiatedProtocol != "h2" {
			return err
		}
		if a.o.Roster.IsAuthority(state) || a.o.Roster.WasRemoved(state) || a.o.Roster.ReplacementFor(state) != nil {
			return nil
		}
		return err
	}
}

// authorizeListRequest reports whether the peer may use the routes of the host list. If not, it sends the
// refusal.
func (a *Agent) authorizeListRequest(w http.ResponseWriter, req *http.Request) bool {
	_, err := identity.PeerName(*req.TLS, a.roster.Load())
	if err == nil || a.o.Roster.IsAuthority(*req.TLS) {
		return true
	}
	if req.Method == http.MethodGet && a.o.Roster.WasRemoved(*req.TLS) {
		return true
	}
	http.Error(w, err.Error(), http.StatusForbidden)
	return false
}

// serveList answers GET /v1/list?after=N with the signed list of hosts if its number is above N, else
// with 204.
func (a *Agent) serveList(w http.ResponseWriter, req *http.Request) {
	if !a.authorizeListRequest(w, req) {
		return
	}
	after, err := strconv.ParseUint(req.URL.Query().Get("after"), 10, 64)
	if err != nil {
		http.Error(w, "after: want the number of a list", http.StatusBadRequest)
		return
	}
	l, err := a.o.Roster.LoadList()
	switch {
	case errors.Is(err, fs.ErrNotExist) || err == nil && l.Number <= after:
		w.WriteHeader(http.StatusNoContent)
	case err != nil:
		http.Error(w, clip(err.Error()), http.StatusInternalServerError)
	default:
		_, _ = w.Write(l.Text()) // a reader that went away asks again
	}
}

// serveNewList answers POST /v1/list, which brings a signed list. Only the signature counts,
// not the sender.
func (a *Agent) serveNewList(w http.ResponseWriter, req *http.Request) {
	if !a.authorizeListRequest(w, req) {
		return
	}
	text, err := io.ReadAll(http.MaxBytesReader(w, req.Body, identity.MaxList))
	if err != nil {
		http.Error(w, clip(err.Error()), http.StatusBadRequest)
		return
	}
	if err := a.acceptList(text); err != nil {
		http.Error(w, clip(err.Error()), http.StatusConflict)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// serveRoot answers GET /v1/root with the public half of this host's root key.
func (a *Agent) serveRoot(w http.ResponseWriter, req *http.Request) {
	if !a.authorizeListRequest(w, req) {
		return
	}
	text, err := os.ReadFile(a.o.RootKey)
	if err != nil {
		http.Error(w, fmt.Sprintf("it has no root key: run there: %s", advice.Sudo("suffrage standby prepare").There()), http.StatusConflict)
		return
	}
	_, _ = w.Write(text) // a reader that went away asks again
}

// acceptList verifies a signed host list, and stores it if it is newer. The next read of the roster uses it.
func (a *Agent) acceptList(text []byte) error {
	taken, err := a.o.Roster.Accept(text)
	if taken {
		a.log.Info("a newer list of hosts is kept")
		select {
		case a.newList <- struct{}{}:
		default:
		}
	}
	return err
}

// missesNewCA reports whether this host is stuck at its host list, because a CA that it does not know has
// signed a newer one.
func (a *Agent) missesNewCA() bool {
	stuckAt := a.stuckAt.Load()
	if stuckAt == 0 {
		return false
	}
	l, err := a.o.Roster.LoadList()
	return err == nil && l.Number == stuckAt
}

// pollLists asks the other hosts for a newer host list until ctx ends: all of them at the start, then one
// every listEvery. After a new list it renews the certificate if needed.
func (a *Agent) pollLists(ctx context.Context) {
	client := NewClient(a.o.Key, a.roster.Load)
	client.PingRarely(2 * listEvery) // it asks no host more often
	defer client.Close()
	lastLogged := ""
	ask := func(h identity.RosterHost) {
		if h.Name == a.o.Host || !a.o.Roster.Takes() {
			return
		}
		ctx, cancel := rtt.WithTimeout(ctx, 5*time.Second, rtt.Connect+rtt.Request)
		defer cancel()
		var number uint64
		if l, err := a.o.Roster.LoadList(); err == nil {
			number = l.Number
		}
		text, err := client.List(ctx, h.Name, number)
		if errors.As(err, new(*identity.WrongKeyError)) {
			a.learnReplacement(ctx, h)
		}
		if err != nil || text == nil { // a host that is away is asked again, and its pings show it
			return
		}
		if err = a.acceptList(text); errors.Is(err, identity.ErrUnknownSigner) {
			a.stuckAt.Store(number)
		}
		if err != nil && err.Error() != lastLogged {
			lastLogged = err.Error()
			a.log.Warn("a newer list of hosts is not taken", "from", h.Name, "err", err)
		}
	}
	tick := time.NewTicker(listEvery)
	defer tick.Stop()
	for _, h := range a.roster.Load().Hosts() {
		ask(h)
	}
	for n := -1; ; {
		select {
		case <-ctx.Done():
			return
		case <-a.newList: // it may have another CA
			a.renewCertificate(ctx)
			continue
		case <-tick.C:
		}
		n++
		hosts := a.roster.Load().Hosts()
		ask(hosts[n%len(hosts)])
	}
}

// List asks a host's agent for a signed list whose number is above after. The text is nil if
// the agent has none.
func (c *Client) List(ctx context.Context, name string, after uint64) (text []byte, err error) {
	return c.requestBytes(ctx, name, request{method: http.MethodGet, path: "/v1/list", query: url.Values{"after": {strconv.FormatUint(after, 10)}}})
}

// SendList sends a signed list to a host's agent.
func (c *Client) SendList(ctx context.Context, name string, text []byte) error {
	_, err := c.requestBytes(ctx, name, request{method: http.MethodPost, path: "/v1/list", body: bytes.NewReader(text), mayRepeat: true})
	return err
}

// Root asks a host's agent for the public half of the host's root key. The error fits behind the host's name.
func (c *Client) Root(ctx context.Context, name string) (identity.Root, error) {
	text, err := c.requestBytes(ctx, name, request{method: http.MethodGet, path: "/v1/root"})
	refused, answered := errors.AsType[*statusError](err)
	switch {
	case answered:
		return identity.Root{}, errors.New(refused.text)
	case err != nil:
		return identity.Root{}, errors.New("its agent does not answer")
	}
	return identity.ParseRoot(bytes.TrimSpace(text))
}

// HasRemoved reports whether a host's agent knows this client's key as that of a removed host. Any
// other unknown key fails in the handshake.
func (c *Client) HasRemoved(ctx context.Context, name string) bool {
	_, err := c.requestBytes(ctx, name, request{method: http.MethodGet, path: "/v1/standing"})
	return statusOf(err) == http.StatusForbidden
}

// requestBytes sends a request to a host's agent, and returns the answer, up to the size of a host list. It
// returns nil if the agent has nothing to send.
func (c *Client) requestBytes(ctx context.Context, name string, r request) (text []byte, err error) {
	r.about = "list of hosts of"
	err = c.call(ctx, name, r, func(answer io.Reader) (err error) {
		text, err = io.ReadAll(io.LimitReader(answer, identity.MaxList+1))
		return err
	})
	if err == nil {
		return text, nil
	}
	if statusOf(err) == http.StatusNoContent {
		return nil, nil
	}
	return nil, err
}
