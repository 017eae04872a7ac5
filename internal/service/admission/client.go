package admission

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
)

// Newcomer is a host's client for the CA. A new host joins with it, and a listed host renews, moves or
// leaves.
type Newcomer struct {
	Key  *identity.Key
	Host identity.RosterHost
	// Authority is where the fleet's authority listens.
	Authority netip.AddrPort
	// Software and Etcd are this program's versions.
	Software, Etcd string
	// K3s is Request.K3s.
	K3s string
	// Root is the public half of this host's root key. Only Join and Ask need it.
	Root *identity.Root
	// Proof is the result of SignProof on a K3s server. With it the host can replace the key that is listed for its address.
	Proof []byte
	// Trade lets Move take an address at which another host is listed. The owner has confirmed that it has left.
	Trade bool

	founded bool // Request.Founded
}

// OtherKeyError means that the CA at the address has another key than expected, so it belongs to another
// fleet.
type OtherKeyError struct{ Got identity.Fingerprint }

func (e *OtherKeyError) Error() string {
	return fmt.Sprintf("another fleet answers there (it shows the key %s), and nothing was sent", e.Got)
}

// ErrNoAnswer means that nobody answers at the address.
var ErrNoAnswer = errors.New("nobody answers there")

// Join joins the fleet with a code. It sends the code only to the CA that made it. The error is a *Refused
// if the CA refuses.
func (n Newcomer) Join(ctx context.Context, c Code) (*Answer, error) {
	return n.sendRequest(ctx, "/v1/join", hex.EncodeToString(c.Secret[:]), c.MatchesFleet)
}

// Fleet returns the fingerprint of the CA at n.Authority. It only does a TLS handshake, and sends no
// request.
func (n Newcomer) Fleet(ctx context.Context) (fleet identity.Fingerprint, err error) {
	conn, err := n.dial(ctx, func(got identity.Fingerprint) bool { fleet = got; return true })
	if err != nil {
		return fleet, err
	}
	return fleet, conn.Close()
}

// Ask asks the fleet with this fingerprint to let this host in without a code. The error is a *Refused with
// the reason Waits until the owner has confirmed it.
func (n Newcomer) Ask(ctx context.Context, fleet identity.Fingerprint) (*Answer, error) {
	return n.sendRequest(ctx, "/v1/join", "", func(got identity.Fingerprint) bool { return got == fleet })
}

// dial opens a TLS connection to the CA with this host's key. It fails with an *OtherKeyError unless accept
// allows the CA's key, and with ErrNoAnswer if it cannot connect.
func (n Newcomer) dial(ctx context.Context, accept func(identity.Fingerprint) bool) (*tls.Conn, error) {
	dialing, stop := context.WithTimeout(ctx, 5*time.Second)
	defer stop()
	raw, err := rtt.Dial(dialing, n.Authority.String())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	conn := tls.Client(raw, identity.JoinClientTLS(n.Key, func(got identity.Fingerprint) error {
		if !accept(got) {
			return &OtherKeyError{got}
		}
		return nil
	}))
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}

// sendRequest sends this host's Request, with a new certificate signing request, to a route of the CA, and
// returns the Answer. secret may be empty. accept decides whether the CA's key is the expected one.
func (n Newcomer) sendRequest(ctx context.Context, route, secret string, accept func(identity.Fingerprint) bool) (*Answer, error) {
	csr, err := identity.Request(n.Key, n.Host.Name, n.Host.Address)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(Request{
		Secret:      secret,
		Certificate: string(csr),
		Port:        n.Host.Port,
		Software:    n.Software,
		Etcd:        n.Etcd,
		Now:         time.Now(),
		K3s:         n.K3s,
		Founded:     n.founded,
	})
	if err != nil {
		return nil, err
	}
	var a Answer
	if err := n.postJSON(ctx, route, body, accept, &a); err != nil {
		return nil, err
	}
	return &a, nil
}

// requestTimeout limits a request to the CA. The CA signs one list at a time, so on slow links the last of
// several hosts waits for minutes. Each of its steps has a timeout, and pings find a CA that is gone.
const requestTimeout = 5 * time.Minute

// postJSON posts body to a route of the CA on a new connection, and decodes the answer. The error is a
// *Refused if the CA refuses.
func (n Newcomer) postJSON(ctx context.Context, route string, body []byte, accept func(identity.Fingerprint) bool, into any) error {
	transport := httpclient.NewTransport(httpclient.Options{
		DialHTTP2:     func(ctx context.Context, _, _ string) (net.Conn, error) { return n.dial(ctx, accept) },
		PingTimeout:   15 * time.Second,
		NoCompression: true,
		MaxHeader:     httpclient.SmallHeader,
	})
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://authority"+route, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if n.Root != nil {
		text, _ := n.Root.MarshalText() // never fails
		req.Header.Set(rootHeader, string(text))
	}
	if len(n.Proof) > 0 {
		req.Header.Set(proofHeader, base64.StdEncoding.EncodeToString(n.Proof))
	}
	if n.Trade {
		req.Header.Set(tradeHeader, "true")
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := durable.ReadAll(resp.Body, maxAnswer)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		var r Refused
		if json.Unmarshal(answer, &r) != nil || r.Reason == "" {
			return newRefused(Malformed, "the authority answers %d: install the same version of Suffrage on both hosts", resp.StatusCode)
		}
		r.Text = text.Clip(r.Text, 500)
		return &r
	}
	if err := json.Unmarshal(answer, into); err != nil {
		return newRefused(Malformed, "the authority's answer cannot be read: install the same version of Suffrage on both hosts")
	}
	return nil
}

const (
	// AskEvery is how often a host without a code asks whether its owner has confirmed it.
	AskEvery = 3 * time.Second
	// maxSilence is how long such a host waits for a CA that has answered before. That CA may restart or move.
	maxSilence = time.Minute
)

// WaitForApproval repeats Ask until the owner has confirmed this host. If the CA moves to its successor meanwhile,
// n.Authority follows. The successor has to show the same key.
func (n *Newcomer) WaitForApproval(ctx context.Context, fleet identity.Fingerprint) (*Answer, error) {
	return askUntilDecided(ctx, &n.Authority, func(at netip.AddrPort) (*Answer, error) {
		there := *n
		there.Authority = at
		return there.Ask(ctx, fleet)
	})
}

// askUntilDecided calls ask every few seconds while the CA answers Waits. It follows the CA to its
// successor, and then updates ca. It gives up if a CA that has answered before stays silent for maxSilence.
func askUntilDecided(ctx context.Context, ca *netip.AddrPort, ask func(netip.AddrPort) (*Answer, error)) (*Answer, error) {
	var successor netip.AddrPort
	askPresentCA := func() (*Answer, error) {
		if successor.IsValid() { // first, because the former CA still answers for some seconds
			answer, err := ask(successor)
			if _, refused := errors.AsType[*Refused](err); refused || err == nil {
				*ca = successor
				return answer, err
			}
		}
		return ask(*ca)
	}
	var giveUp time.Time // zero until the first answer, so that a wrong address fails at once
	for {
		answer, err := askPresentCA()
		switch refusal, refused := errors.AsType[*Refused](err); {
		case refused && refusal.Reason == Waits:
			successor, giveUp = refusal.Successor, time.Now().Add(maxSilence)
		case refused, err == nil, !time.Now().Before(giveUp):
			return answer, err
		}
		if !poll.Sleep(ctx, AskEvery) {
			return nil, ctx.Err()
		}
	}
}
