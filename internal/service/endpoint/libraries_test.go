package endpoint

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/stats"

	"suffrage/internal/base/identity"
	"suffrage/membership/etcd"
)

// withoutEd25519 makes OpenSSL offer the signatures that BoringSSL offers.
const withoutEd25519 = `openssl_conf = init
[init]
ssl_conf = ssl
[ssl]
system_default = client
[client]
SignatureAlgorithms = ECDSA+SHA256:RSA-PSS+SHA256:RSA+SHA256:ECDSA+SHA384:RSA-PSS+SHA384:RSA+SHA384
`

func TestPythonClient(t *testing.T) {
	const python = "/usr/bin/python3" // Debian's
	s := serveApp(t)
	if exec.Command(python, "-c", "import etcd3").Run() != nil {
		t.Skip("SKIPPED, nothing was proven: apt-get install python3-grpcio python3-etcd3")
	}
	dir := t.TempDir()
	write := func(name string, data []byte) { s.must(nil, os.WriteFile(filepath.Join(dir, name), data, 0o600)) }
	key, err := identity.GenerateClientKey()
	s.must(nil, err)
	s.must(nil, key.Save(filepath.Join(dir, "client.key")))
	cert, err := key.Certificate("python", time.Hour)
	s.must(nil, err)
	write("client.crt", cert)
	client := etcd.Client{Name: "python", Prefix: "/app/", Fingerprint: key.Fingerprint().String(), NotAfter: time.Now().Add(time.Hour)}
	s.must(nil, etcd.SaveClient(s.ctx, s.admin, client, etcd.LogEntry{At: time.Now()}))
	ca, err := os.ReadFile(s.CA)
	s.must(nil, err)
	// Each run trusts only the certificate that it has to get.
	for settings, trusted := range map[string]string{"": string(ca), withoutEd25519: s.e.ownClientEndpoint().Certificate} {
		write("openssl.cnf", []byte(settings))
		write("ca.crt", []byte(trusted))
		run := exec.CommandContext(s.ctx, python, "testdata/client.py", s.o.Address.String(), "2479", dir)
		run.Env = []string{"OPENSSL_CONF=" + filepath.Join(dir, "openssl.cnf")}
		if out, err := run.CombinedOutput(); err != nil {
			t.Errorf("with the settings %q: %v\n%s", settings, err, out)
		}
	}
}

// etcd serves gRPC and JSON with any protocols that a client offers, over TLS 1.2 too.
func TestClientsOfferProtocols(t *testing.T) {
	s := serveApp(t)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		offer := func(protocols ...string) *tls.Config {
			c := s.clientTLSConfig(s.cert)
			c.MaxVersion, c.NextProtos = version, protocols
			return c
		}
		for _, protocols := range [][]string{{"h2"}, {"http/1.1", "h2"}, {"grpc-exp", "h2"}} {
			// etcd without authentication accepts a client that has a password.
			c, err := clientv3.New(clientv3.Config{Context: s.ctx, Endpoints: []string{s.e.ownClientEndpoint().URL}, TLS: offer(protocols...), Username: "u", Password: "p", Logger: zap.NewNop()})
			s.must(nil, err)
			s.must(c.Put(s.ctx, "/app/k", strings.Repeat("x", 1<<20)))
			c.Close()
		}
		for _, protocols := range [][]string{nil, {"http/1.1"}, {"h2"}, {"h2", "http/1.1"}} {
			transport := &http.Transport{TLSClientConfig: offer(protocols...), Protocols: &http.Protocols{}, DisableKeepAlives: true}
			transport.Protocols.SetHTTP1(len(protocols) != 1 || protocols[0] != "h2")
			transport.Protocols.SetHTTP2(len(protocols) > 0 && protocols[0] == "h2")
			r, err := (&http.Client{Transport: transport}).Post(s.e.ownClientEndpoint().URL+"/v3/kv/range", "", strings.NewReader(`{"key":"L2FwcC9r"}`))
			s.must(nil, err)
			if body, err := io.ReadAll(r.Body); err != nil || r.StatusCode != 200 || len(body) < 1<<20 {
				t.Errorf("JSON with %q: %d %.200s, %v", protocols, r.StatusCode, body, err)
			}
			r.Body.Close()
		}
	}
}

// A client adds a watch to a stream that already runs.
func TestJSONStreamsBothWays(t *testing.T) {
	s := serveApp(t)
	const create = `{"create_request":{"key":"L2FwcC9r"}}`
	const outside = `{"create_request":{"key":"L3JlZ2lzdHJ5L2E="}}`
	talk := func(how string, send func(string), receive func() string) {
		for _, step := range [][2]string{{create, `"created":true`}, {create, `"watch_id":"1"`}, {outside, "outside the prefix"}} {
			if send(step[0]); !strings.Contains(receive(), step[1]) {
				t.Errorf("over %s the answer to %s lacks %s", how, step[0], step[1])
			}
		}
	}

	dialer := websocket.Dialer{TLSClientConfig: s.clientTLSConfig(s.cert)}
	socket, _, err := dialer.DialContext(s.ctx, "wss://"+s.e.clientAddress()+"/v3beta/watch", nil)
	s.must(nil, err)
	defer socket.Close()
	talk("a WebSocket", func(m string) { s.must(nil, socket.WriteMessage(websocket.TextMessage, []byte(m))) }, func() string {
		_, m, err := socket.ReadMessage()
		s.must(nil, err)
		return string(m)
	})

	body, requests := io.Pipe()
	defer requests.Close()
	post, err := http.NewRequestWithContext(s.ctx, "POST", s.e.ownClientEndpoint().URL+"/v3/watch", body)
	s.must(nil, err)
	transport := &http.Transport{TLSClientConfig: s.clientTLSConfig(s.cert), ForceAttemptHTTP2: true, DisableKeepAlives: true}
	var response *http.Response
	talk("HTTP/2", func(m string) { go io.WriteString(requests, m) }, func() string {
		if response == nil {
			response, err = transport.RoundTrip(post)
			s.must(nil, err)
		}
		line := make([]byte, 1000)
		n, _ := response.Body.Read(line)
		return string(line[:n])
	})
	response.Body.Close()
}

func TestBodyWaitsForItsHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := bytes.NewReader(make([]byte, 3*maxUnread))
		r := withPacedBody(httptest.NewRequestWithContext(t.Context(), "POST", "/", sent))
		var read int64
		var err error
		go func() { read, err = io.Copy(io.Discard, r.Body) }()
		synctest.Wait()
		pacer{}.HandleRPC(r.Context(), &stats.InPayload{WireLength: maxRequest})
		synctest.Wait()
		r.Body.Close()
		synctest.Wait()
		if err != context.Canceled || read < 2*maxRequest || read > maxUnread+maxRequest {
			t.Errorf("after one message %d bytes were read, and then: %v", read, err)
		}
	})
}
