package fleet

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestTimeoutGetsItsCause(t *testing.T) {
	start := func(auth tls.ClientAuthType) *httptest.Server {
		s := httptest.NewUnstartedServer(http.NotFoundHandler())
		s.TLS, s.Config.ErrorLog = &tls.Config{ClientAuth: auth}, log.New(io.Discard, "", 0)
		s.StartTLS()
		t.Cleanup(s.Close)
		return s
	}
	silent, strict, gone := start(tls.NoClientCert), start(tls.RequireAnyClientCert), start(tls.NoClientCert)
	gone.Close()
	trusting := silent.Client().Transport.(*http.Transport).TLSClientConfig
	for _, tt := range []struct {
		endpoint string
		config   *tls.Config
		want     string
	}{
		{silent.URL, trusting, "it may have no quorum"},
		{silent.URL, &tls.Config{}, "which is not in the CA file"},
		{strict.URL, trusting, "it requires a client certificate"},
		{gone.URL, trusting, "the connection was refused"},
	} {
		t.Run(tt.want, func(t *testing.T) {
			t.Parallel()
			var err error
			for timeout := 2 * probeAfter; timeout < time.Minute; timeout *= 2 { // a busy machine needs longer
				err = CallExplained(t.Context(), []string{tt.endpoint}, tt.config, func() error {
					time.Sleep(timeout)
					return context.DeadlineExceeded
				})
				if errors.Is(err, context.DeadlineExceeded) && strings.Contains(err.Error(), tt.want) {
					return
				}
			}
			t.Errorf("got %v", err)
		})
	}
	if err := CallExplained(t.Context(), []string{gone.URL}, trusting, func() error { return io.EOF }); err != io.EOF {
		t.Errorf("another error becomes %v", err)
	}
}
