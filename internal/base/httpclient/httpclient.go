// Package httpclient makes the program's HTTP clients. Unlike Go's default client, they use no proxy and
// follow no redirect, because both would lead away from the host that was asked.
//
// The time that a request may take depends on the link, so callers limit it with rtt.WithTimeout.
package httpclient

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

// SmallHeader is a limit in bytes that is enough for the headers of Suffrage's and etcd's answers.
const SmallHeader = 16 << 10

// pingAfter is how long a connection with a PingTimeout is silent before it gets a ping.
const pingAfter = 5 * time.Second

// DialFunc connects to an address, as net.Dialer.DialContext does.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// Options say how a transport connects. With none, it uses TCP and reuses its connections.
type Options struct {
	// Dial replaces the plain TCP connection.
	Dial DialFunc
	// TLS is for https URLs. With TLS or Dial the protocol is HTTP/1.1, unless OfferHTTP2 is set.
	TLS        *tls.Config
	OfferHTTP2 bool
	// DialHTTP2 replaces the three above. It returns a connection after its TLS handshake, for HTTP/2.
	DialHTTP2 DialFunc
	// UseProxy follows HTTPS_PROXY and its relatives. It is for servers outside the fleet.
	UseProxy bool

	// SingleUse gives each request a connection of its own, so the transport needs no closing.
	SingleUse bool
	// NoCompression neither asks for compressed answers nor unpacks them.
	NoCompression bool
	// MaxHeader limits the headers of an answer, in bytes. The default is Go's 10 MiB.
	MaxHeader int64

	// HandshakeTimeout limits the TLS handshake, and IdleTimeout how long an unused connection stays open.
	// 0 is no limit.
	HandshakeTimeout, IdleTimeout time.Duration
	// PingTimeout closes an HTTP/2 connection whose server does not answer a ping. With 0 none is sent.
	PingTimeout time.Duration
}

// NewTransport returns a transport. Call its CloseIdleConnections when done, unless it is for SingleUse.
func NewTransport(o Options) *http.Transport {
	t := &http.Transport{
		DialContext:            o.Dial,
		DialTLSContext:         o.DialHTTP2,
		TLSClientConfig:        o.TLS,
		ForceAttemptHTTP2:      o.OfferHTTP2,
		DisableKeepAlives:      o.SingleUse,
		DisableCompression:     o.NoCompression,
		MaxResponseHeaderBytes: o.MaxHeader,
		TLSHandshakeTimeout:    o.HandshakeTimeout,
		IdleConnTimeout:        o.IdleTimeout,
	}
	if o.DialHTTP2 != nil {
		t.Protocols = new(http.Protocols)
		t.Protocols.SetHTTP2(true)
	}
	if o.PingTimeout > 0 {
		t.HTTP2 = &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: o.PingTimeout}
	}
	if o.UseProxy {
		t.Proxy = http.ProxyFromEnvironment
	}
	return t
}

// NoTimeout leaves it to a request's context to end the request.
const NoTimeout time.Duration = 0

// New returns a client around NewTransport. The timeout covers a request with its whole answer. A redirect
// is returned as the answer.
func New(timeout time.Duration, o Options) *http.Client {
	return &http.Client{
		Timeout:       timeout,
		Transport:     NewTransport(o),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// DialSocket returns a DialFunc that connects to a Unix socket, and ignores the host in the URL.
func DialSocket(path string) DialFunc {
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}
}
