// Package ready asks a server whether it answers, with a real request in HTTPS or HTTP.
package ready

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/rtt"
)

// maxAnswer is far above what /readyz says, in bytes.
const maxAnswer = 16 << 10

// Client asks servers. The zero Client asks as anybody could.
type Client struct {
	// K3s is K3s's data directory. An API server of K3s tells only its own clients whether it is ready. Others
	// get 401, also while its etcd hangs. Empty: there is none.
	K3s string
}

// tlsConfig does not look at the server's certificate: nothing secret is sent and nothing is used, only whether an
// answer comes.
func (c Client) tlsConfig() *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, GetClientCertificate: c.certificate}
}

func timeout() time.Duration { return 2*time.Second + (rtt.Connect + rtt.Request).Duration() }

// newHTTPClient gives each request a connection of its own, as a new client of the server would have.
func newHTTPClient(config *tls.Config) *http.Client {
	return httpclient.New(timeout(), httpclient.Options{TLS: config, SingleUse: true})
}

// certificate is the one of K3s's with the fewest permissions. K3s's agent has it, and a server without an agent has
// it elsewhere. It is read each time, since K3s renews it.
func (c Client) certificate(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	for _, own := range c.loadCertificates() {
		if asked.SupportsCertificate(&own) == nil {
			return &own, nil
		}
	}
	return &tls.Certificate{}, nil
}

// loadCertificates returns none if this process may not read them, or if K3s does not run here.
func (c Client) loadCertificates() (all []tls.Certificate) {
	if c.K3s == "" {
		return nil
	}
	for _, dir := range []string{"agent", "server/tls"} {
		file := filepath.Join(c.K3s, dir, "client-k3s-controller")
		if own, err := tls.LoadX509KeyPair(file+".crt", file+".key"); err == nil {
			all = append(all, own)
		}
	}
	return all
}

// Ask gives nil if the server at an address and port answers in time, with anything but an error of
// its own. On a LAN it has two seconds. A missing password or certificate is no such error. It asks for /readyz, where a Kubernetes API
// server says whether it is ready.
func (c Client) Ask(ctx context.Context, at string) error {
	return ask(ctx, newHTTPClient(c.tlsConfig()), at)
}

func ask(ctx context.Context, client *http.Client, at string) error {
	status, err := get(ctx, client, "https://"+at)
	if errors.Is(err, http.ErrSchemeMismatch) || errors.As(err, new(tls.RecordHeaderError)) {
		status, err = get(ctx, client, "http://"+at)
	}
	if said, is := errors.AsType[*net.OpError](err); is && said.Op == "remote error" { // it ends the handshake, so it answers
		return nil
	}
	if err == nil && status >= http.StatusInternalServerError {
		err = fmt.Errorf("it answers with %d %s", status, http.StatusText(status))
	}
	return err
}

func get(ctx context.Context, client *http.Client, at string) (status int, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, at+"/readyz", nil)
	if err != nil {
		return 0, err
	}
	answer, err := client.Do(r)
	if err != nil {
		return 0, err
	}
	_, _ = io.CopyN(io.Discard, answer.Body, maxAnswer) // only a connection that was read to its end is used again
	return answer.StatusCode, answer.Body.Close()
}
