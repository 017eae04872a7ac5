package agent

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"syscall"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/service/agent/reportcheck"
)

// maxReport is the most bytes that a report may have, unpacked. The largest correct one has 64 peers
// with full series and a full record, and less than 9 MiB.
const maxReport = 12 << 20

// dialTimeout limits a new connection. Go's transport goes on dialling after its request has ended. Without a limit,
// each poll of a frozen agent would leave one more connection in its handshake.
const dialTimeout = 30 * time.Second

// Client gets reports from agents. It keeps one HTTP/2 connection to each host open. Several
// goroutines may use it, and a call to one host waits for no other.
type Client struct {
	key         *identity.Key
	roster      func() *identity.Roster
	transport   *http.Transport
	dialTimeout time.Duration
	lastReports sync.Map // a dictionary for each host's name
}

// NewClient makes a client that uses the key. It asks roster for the hosts at each call. Close
// it when done.
func NewClient(key *identity.Key, roster func() *identity.Roster) *Client {
	c := &Client{key: key, roster: roster, dialTimeout: dialTimeout}
	c.transport = httpclient.NewTransport(httpclient.Options{
		DialHTTP2:     c.dial,
		PingTimeout:   5 * time.Second,
		IdleTimeout:   5 * time.Minute,
		NoCompression: true, // fetchReport unpacks reports itself, within maxReport
		MaxHeader:     httpclient.SmallHeader,
	})
	return c
}

// PingRarely is for a client that polls every interval, and must come before its first call. Pings between the
// polls would cost more than the polls. A dead connection is still closed soon after one poll has failed.
func (c *Client) PingRarely(interval time.Duration) { c.transport.HTTP2.SendPingTimeout += interval }

// Close ends all connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Pull gets a host's report, with the samples whose sequence number is above after. It ends
// with the context. Errors name the host and the next step. These have their own types:
//
//   - *identity.WrongKeyError: the host has another key than the roster says;
//   - *identity.RefusedError: the host does not know this host's key;
//   - *reportcheck.InvalidError: the report cannot be true.
func (c *Client) Pull(ctx context.Context, host string, after uint64) (fitness.Report, error) {
	return c.pull(ctx, host, after, nil)
}

// PullPeers is Pull that also tells the agent to ping only these peers for one window. Nil means all.
func (c *Client) PullPeers(ctx context.Context, host string, after uint64, peers []string) (fitness.Report, error) {
	if peers == nil {
		peers = []string{allPeers}
	}
	return c.pull(ctx, host, after, peers)
}

func (c *Client) pull(ctx context.Context, host string, after uint64, peers []string) (fitness.Report, error) {
	roster := c.roster()
	h, err := c.findHost(host)
	if err != nil {
		return fitness.Report{}, fmt.Errorf("agent: pull report of %s: %w", host, err)
	}
	r, err := c.fetchReport(ctx, h, after, peers)
	if err != nil {
		return fitness.Report{}, pullError{h, c.explainError(ctx, err, h)}
	}
	if err := reportcheck.Validate(&r, h.Name, roster, after); err != nil {
		return fitness.Report{}, pullError{h, err}
	}
	return r, nil
}

// pullError is why a host gave no report.
type pullError struct {
	host identity.RosterHost
	err  error
}

func (e pullError) Unwrap() error { return e.err }

func (e pullError) Error() string {
	return fmt.Sprintf("agent: pull report of host %s at %s: %v", e.host.Name, e.host.AddrPort(), e.err)
}

// Cause is the reason alone, for a sentence that names the host and the next step itself.
func (e pullError) Cause() string {
	if errors.Is(e.err, context.DeadlineExceeded) {
		return "timeout at " + e.host.AddrPort().String()
	}
	if errno, ok := errors.AsType[syscall.Errno](e.err); ok {
		return errno.Error() + " at " + e.host.AddrPort().String()
	}
	return e.err.Error()
}

// fetchReport requests, unpacks and decodes a host's report, within maxReport bytes. The caller validates
// it.
func (c *Client) fetchReport(ctx context.Context, h identity.RosterHost, after uint64, peers []string) (r fitness.Report, err error) {
	query := url.Values{pingKey: peers}
	if after > 0 {
		query.Set("after", fmt.Sprint(after))
	}
	var previous dictionary
	if last, ok := c.lastReports.Load(h.Name); ok && after > 0 {
		previous = last.(dictionary)
		query.Set(dictionaryKey, previous.name)
	}
	resp, err := c.send(ctx, h, request{method: http.MethodGet, path: "/v1/report", query: query, gzip: true})
	if err != nil {
		return r, err
	}
	defer resp.Body.Close()
	unpacked, err := decompressReport(progressReader{ctx, resp.Body}, resp.Header.Get("Content-Encoding"), previous)
	if err != nil {
		return r, fmt.Errorf("unpack its answer: %w", err)
	}
	var tail reportTail
	body := &io.LimitedReader{R: unpacked, N: maxReport + 1}
	dec := json.NewDecoder(io.TeeReader(body, &tail))
	if err := dec.Decode(&r); err != nil {
		if body.N <= 0 {
			err = &reportcheck.InvalidError{Host: h.Name, Reason: fmt.Sprintf("longer than %d bytes", maxReport)}
		} else if ctx.Err() == nil {
			err = &reportcheck.InvalidError{Host: h.Name, Reason: clip(err.Error())}
		}
		return r, err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return r, &reportcheck.InvalidError{Host: h.Name, Reason: "more after its end"}
	}
	c.lastReports.Store(h.Name, newDictionary(tail))
	return r, nil
}

// progressReader extends the caller's timeout while a long answer arrives over a slow link.
type progressReader struct {
	ctx context.Context
	r   io.Reader
}

func (p progressReader) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	if n > 0 {
		rtt.Progress(p.ctx)
	}
	return n, err
}

// connectionName returns a URL's host part made of a host's name, key and port. If one of these changes, the
// transport makes a new connection. The name does not resolve: dial looks up the address.
func connectionName(h identity.RosterHost) string {
	key := strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(strings.TrimPrefix(h.Fingerprint.String(), "SHA256:"))
	return fmt.Sprintf("%s.%s:%d", h.Name, key, h.Port)
}

// dial connects to the host behind a connectionName, and checks its key and that it speaks HTTP/2.
func (c *Client) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	name := addr[:max(0, strings.LastIndex(addr, "."))] // the name may have dots, the key has none
	h, ok := c.roster().ByName(name)
	if !ok || connectionName(h) != addr {
		return nil, errors.New("the host list changed meanwhile: try again")
	}
	ctx, cancel := context.WithTimeout(ctx, c.dialTimeout)
	defer cancel()
	raw, err := rtt.Dial(ctx, h.AddrPort().String())
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, identity.ClientTLS(c.key, h, "h2"))
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	if got := conn.ConnectionState().NegotiatedProtocol; got != "h2" {
		raw.Close()
		return nil, fmt.Errorf("it does not speak HTTP/2 (%q): is the port an agent's?", got)
	}
	return conn, nil
}

// readTLSAlert makes a new connection and returns the error of its first read. That shows whether the host
// refuses our key.
func (c *Client) readTLSAlert(ctx context.Context, h identity.RosterHost) error {
	conn, err := c.dial(ctx, "tcp", connectionName(h))
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	_, err = conn.Read(make([]byte, 1))
	return err
}

// explainError adds the next step to an error that does not say it.
func (c *Client) explainError(ctx context.Context, err error, h identity.RosterHost) error {
	// The kernel reports a reset only once. If a write gets that error, the read just ends.
	isReset := errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrUnexpectedEOF)
	if isReset || strings.Contains(err.Error(), "client conn could not be established") {
		// In TLS 1.3 a host refuses a key only after the handshake. If its alert is faster than
		// the request, HTTP/2 hides it. If it is slower, the request finds a closed connection.
		// A read shows the alert itself.
		if found := c.readTLSAlert(ctx, h); found != nil {
			err = found
		}
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		if strings.Contains(op.Err.Error(), "no application protocol") {
			return fmt.Errorf("%w: is the port an agent's?", op)
		}
		return identity.Explain(op, c.key, h)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" && ctx.Err() == nil {
		return fmt.Errorf("%w: is the agent running there, and the mesh up?", op.Err)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("no answer in time: is the host awake, the agent running, the mesh up? %w", context.DeadlineExceeded)
	}
	return err
}
