package ready

import (
	"context"
	"net/http"
	"time"

	"suffrage/internal/base/httpclient"
)

// sessionTime is how long a Session keeps a connection. Only a new one shows a certificate that K3s has written since.
const sessionTime = 10 * time.Minute

// Session asks as its Client does, but keeps its connection. That costs about 300 bytes for each question, where a TLS
// handshake costs several kilobytes. One goroutine uses it at a time. Close it.
type Session struct {
	Client

	http   *http.Client
	opened time.Time
}

// Ask is Client.Ask. After a failure it connects again.
func (s *Session) Ask(ctx context.Context, at string) error {
	if s.http == nil {
		// HTTP/2 compresses the headers, but an API server closes such a connection after each anonymous request.
		o := httpclient.Options{TLS: s.tlsConfig(), OfferHTTP2: len(s.loadCertificates()) > 0, NoCompression: true}
		s.http, s.opened = httpclient.New(timeout(), o), time.Now()
	}
	err := ask(ctx, s.http, at)
	if err != nil || time.Since(s.opened) >= sessionTime {
		s.Close()
	}
	return err
}

// Close ends the connection.
func (s *Session) Close() {
	if s.http != nil {
		s.http.CloseIdleConnections()
		s.http = nil
	}
}
