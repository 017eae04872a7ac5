package ready

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/base/identity"
)

// K3s tells only its own clients that its etcd does not answer.
func TestOfK3s(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.PeerCertificates) == 0 {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.WriteHeader(http.StatusInternalServerError)
	}))
	s.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	s.StartTLS()
	defer s.Close()
	at := s.Listener.Addr().String()
	if err := (Client{}).Ask(t.Context(), at); err != nil {
		t.Errorf("as anybody: %v", err)
	}
	for _, dir := range []string{"agent", "server/tls"} {
		data, own := t.TempDir(), t.TempDir()
		if _, err := identity.NewAuthority(own); err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(filepath.Join(data, dir), 0o700); err != nil {
			t.Fatal(err)
		}
		for from, to := range map[string]string{"ca.crt": "client-k3s-controller.crt", "ca.key": "client-k3s-controller.key"} {
			if err := os.Rename(filepath.Join(own, from), filepath.Join(data, dir, to)); err != nil {
				t.Fatal(err)
			}
		}
		if err := (Client{K3s: data}).Ask(t.Context(), at); err == nil || err.Error() != "it answers with 500 Internal Server Error" {
			t.Errorf("with K3s's certificate in %s: %v", dir, err)
		}
	}
}

// A server that refuses this client still answers.
func TestOtherServers(t *testing.T) {
	plain, err := net.Listen("tcp", "127.0.0.1:0") // it takes a TLS hello for a bad request, as Python's does
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	go func() {
		for {
			conn, err := plain.Accept()
			if err != nil {
				return
			}
			first := make([]byte, 1024)
			if n, _ := conn.Read(first); n > 0 && first[0] == 'G' {
				io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\n")
			} else {
				io.WriteString(conn, "<!DOCTYPE HTML>")
			}
			conn.Close()
		}
	}()
	strict := httptest.NewUnstartedServer(http.NotFoundHandler())
	strict.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	strict.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	strict.StartTLS()
	defer strict.Close()
	for why, at := range map[string]string{"HTTP without a status": plain.Addr().String(), "a certificate is required": strict.Listener.Addr().String()} {
		if err := (Client{}).Ask(t.Context(), at); err != nil {
			t.Errorf("%s: %v", why, err)
		}
	}
}
