package admission

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"

	"suffrage/internal/serve"
)

// maxConnections bounds those of all strangers together.
const maxConnections = 64

// Run serves new hosts at the list's address, and the owner's commands on the socket, until the context ends.
func (s *Server) Run(ctx context.Context) error {
	at := s.List().Authority.String()
	public, err := net.Listen("tcp", at)
	if err != nil {
		return fmt.Errorf("admission: listen on %s: %w: is the mesh up?", at, err)
	}
	path := Socket(s.dir)
	_ = os.Remove(path) // of a process that was killed
	private, err := net.Listen("unix", path)
	if err != nil {
		return errors.Join(fmt.Errorf("admission: listen on %s: %w", path, err), public.Close())
	}
	s.log.Info("the authority is ready", "listen", at, "list", s.List().Number, "hosts", len(s.List().Hosts), "key", s.authority.Key().Fingerprint())
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.begin(ctx) })
	group.Go(func() error {
		return serve.HTTP(ctx, "admission", s.public(), netutil.LimitListener(public, maxConnections))
	})
	group.Go(func() error {
		return serve.HTTP(ctx, "admission", &http.Server{Handler: s.Owner(), ReadTimeout: 10 * time.Second}, private)
	})
	return group.Wait()
}

// public is the server for strangers.
func (s *Server) public() *http.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/join", s.Join)
	mux.HandleFunc("POST /v1/renew", s.Renew)
	mux.HandleFunc("POST /v1/leave", s.Leave)
	mux.HandleFunc("POST /v1/move", s.Move)
	srv := &http.Server{
		Handler:           mux,
		TLSConfig:         &tls.Config{GetConfigForClient: s.tls, MinVersion: tls.VersionTLS13},
		Protocols:         new(http.Protocols),
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: 4},
		ReadHeaderTimeout: 5 * time.Second, // of the TLS handshake too
		ReadTimeout:       5 * time.Second,
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       10 * time.Second,
		MaxHeaderBytes:    4 << 10,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug), // a stranger could fill the journal
	}
	srv.Protocols.SetHTTP2(true)
	return srv
}

// tls shows the key of the authority, which may be a new one since the last connection.
func (s *Server) tls(*tls.ClientHelloInfo) (*tls.Config, error) { return s.showing.Load(), nil }
