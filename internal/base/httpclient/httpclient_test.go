package httpclient

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func head(t *testing.T, c *http.Client, url string) *http.Response {
	t.Helper()
	resp, err := c.Head(url)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return resp
}

func TestProtocolAndReuse(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Peer", r.RemoteAddr)
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: roots, NextProtos: []string{"h2"}}}
	for name, c := range map[string]struct {
		options Options
		version int
	}{
		"default":        {Options{TLS: &tls.Config{RootCAs: roots}}, 1},
		"single use":     {Options{TLS: &tls.Config{RootCAs: roots}, SingleUse: true}, 1},
		"offered HTTP/2": {Options{TLS: &tls.Config{RootCAs: roots}, OfferHTTP2: true}, 2},
		"own handshake":  {Options{DialHTTP2: dialer.DialContext}, 2},
	} {
		client := New(NoTimeout, c.options)
		first, second := head(t, client, server.URL), head(t, client, server.URL)
		client.CloseIdleConnections()
		reused := first.Header.Get("Peer") == second.Header.Get("Peer")
		if first.ProtoMajor != c.version || reused == c.options.SingleUse {
			t.Errorf("%s: %s, connection reused: %t", name, first.Proto, reused)
		}
	}
}

func TestClientStaysWithItsServer(t *testing.T) {
	server := httptest.NewServer(http.RedirectHandler("/elsewhere", http.StatusFound))
	defer server.Close()
	if resp := head(t, New(NoTimeout, Options{}), server.URL); resp.StatusCode != http.StatusFound {
		t.Errorf("the answer is %s, want the redirect", resp.Status)
	}
	if NewTransport(Options{}).Proxy != nil || NewTransport(Options{UseProxy: true}).Proxy == nil {
		t.Error("want a proxy with UseProxy, and only then")
	}
}

func TestHeadersAreLimited(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Long", strings.Repeat("a", 2*SmallHeader))
	}))
	defer server.Close()
	head(t, New(NoTimeout, Options{}), server.URL)
	if _, err := New(NoTimeout, Options{MaxHeader: SmallHeader}).Head(server.URL); err == nil {
		t.Error("it accepts a header above the limit")
	}
}
