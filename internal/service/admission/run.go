package admission

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/serve"
)

// Run serves hosts at the CA's address in the list, and the owner's commands on the Socket, until the
// context ends. It also does the CA's periodic work. It returns ErrTakenOver once another host has the CA.
func (s *Server) Run(ctx context.Context) error {
	parent, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	s.mu.Lock()
	s.stop = stop
	s.mu.Unlock()
	at := s.List().Authority.String()
	public, err := net.Listen("tcp", at)
	if err != nil {
		return fmt.Errorf("admission: listen on %s: %w: is the mesh up?", at, err)
	}
	path := Socket(s.dir)
	_ = os.Remove(path) // a killed process may have left it behind
	private, err := net.Listen("unix", path)
	if err != nil {
		return errors.Join(fmt.Errorf("admission: listen on %s: %w", path, err), public.Close())
	}
	s.log.Info("the authority is ready", "listen", at, "list", s.List().Number, "hosts", len(s.List().Hosts),
		"key", s.authority.Key().Fingerprint())
	group, ctx := errgroup.WithContext(parent)
	group.Go(func() error { s.runUpkeep(ctx); return nil })
	group.Go(func() error { s.keepFollowingVotes(ctx); return nil })
	group.Go(func() error {
		return serve.HTTP(ctx, "admission", s.newPublicServer(), serve.Limit(rtt.Listener{Listener: public}))
	})
	group.Go(func() error {
		srv := serve.NewServer(s.Owner(), serve.Options{
			HeaderTimeout: 10 * time.Second,
			WriteTimeout:  serve.NoTimeout, // a request waits for its turn to be signed
			MaxHeader:     http.DefaultMaxHeaderBytes,
		})
		return serve.HTTP(ctx, "admission", srv, private)
	})
	err = group.Wait()
	s.mu.Lock()
	s.closeClients()
	s.mu.Unlock()
	if errors.Is(context.Cause(parent), ErrTakenOver) {
		return ErrTakenOver
	}
	return err
}

// The CA does its upkeep seldom, and sooner after a failure. It checks often whether a replacement can continue.
const (
	upkeepEvery   = 10 * time.Minute
	retryEvery    = 30 * time.Second
	continueEvery = 5 * time.Second
)

// runUpkeep does the CA's periodic work until the context ends. It calls doUpkeep, continues a replacement
// of the CA and checks the revocations, each at its own interval.
func (s *Server) runUpkeep(ctx context.Context) {
	var due, probed time.Time
	lastLogged := ""
	for {
		if !time.Now().Before(due) {
			err := s.doUpkeep(ctx)
			due = time.Now().Add(retryEvery)
			if err == nil {
				due, lastLogged = time.Now().Add(upkeepEvery), ""
			} else if ctx.Err() == nil && err.Error() != lastLogged {
				lastLogged = err.Error()
				s.log.Warn("the CA's upkeep failed; it tries again", "err", err)
			}
		}
		s.continueReplacement(ctx)
		if since := time.Since(probed); since > upkeepEvery || since > retryEvery && len(unconfirmedRevocations(s.List())) > 0 {
			s.recheckRevocations(ctx) // seldom, because etcd logs each refused certificate
			probed = time.Now()
		}
		if !poll.Sleep(ctx, continueEvery) {
			return
		}
	}
}

// doUpkeep renews the CA's Kubernetes token, signs a new list if the copies or ca.crt in it are outdated,
// and sends the list to all hosts. It also notices if another host has taken the CA over.
func (s *Server) doUpkeep(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var refreshErr error
	if s.kubernetes != nil {
		call, cancel := withKubernetesTimeout(ctx)
		refreshErr = s.kubernetes.Refresh(call, s.validity)
		cancel()
	}
	err := s.editAndSign(ctx, func(l *identity.List) (bool, error) {
		changed := !s.authority.Signed(l) || s.hasOutdatedCopies(l)
		if s.kubernetes != nil { // a host may have become a server
			changed = s.addCopies(ctx, l) || changed
		}
		if l.CA != "" && l.CA != string(s.ca) {
			l.CA = string(s.ca)
			changed = true
		}
		return changed, nil
	})
	if err == nil {
		s.sendList(ctx, s.list)
	}
	return errors.Join(refreshErr, err)
}

// writeTimeout is how long a host may take to read an answer.
const writeTimeout = 30 * time.Second

// pauseWriteTimeout lifts a response's write deadline, so that the CA's own work does not count against it.
// resume starts writeTimeout anew.
func pauseWriteTimeout(w http.ResponseWriter) (resume func()) {
	stream := http.NewResponseController(w)
	_ = stream.SetWriteDeadline(time.Time{}) // HTTP/2 supports it
	return func() { _ = stream.SetWriteDeadline(time.Now().Add(writeTimeout)) }
}

// newPublicServer returns the HTTPS server for requests from other hosts. Anybody can connect, so its
// limits are tight.
func (s *Server) newPublicServer() *http.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/join", s.Join)
	mux.HandleFunc("POST /v1/check", s.Check)
	mux.HandleFunc("POST /v1/renew", s.Renew)
	mux.HandleFunc("POST /v1/leave", s.Leave)
	mux.HandleFunc("POST /v1/move", s.Move)
	mux.HandleFunc("POST /v1/owner/{verb}", s.serveRemoteOwner)
	return serve.NewServer(mux, serve.Options{
		TLS:          &tls.Config{GetConfigForClient: s.currentTLSConfig, MinVersion: tls.VersionTLS13},
		OnlyHTTP2:    true,
		HTTP2:        &http.HTTP2Config{MaxConcurrentStreams: 4},
		ReadTimeout:  5 * time.Second,
		WriteTimeout: writeTimeout,
		IdleTimeout:  10 * time.Second,
		MaxHeader:    4 << 10,
		ErrorLog:     slog.NewLogLogger(s.log.Handler(), slog.LevelDebug), // a stranger could fill the journal
	})
}

// currentTLSConfig returns the TLS settings for a new connection. They show the CA's key, which a
// replacement changes.
func (s *Server) currentTLSConfig(*tls.ClientHelloInfo) (*tls.Config, error) {
	return s.tlsConfig.Load(), nil
}

const (
	// maxRequestsPerMinute bounds the requests from one address. A host without a code asks every three seconds.
	maxRequestsPerMinute = 40
	// maxAddresses bounds how many addresses are remembered.
	maxAddresses = 4096
)

// rateLimiter counts the requests from each address in the current minute. The zero value is ready to use.
type rateLimiter struct {
	mu          sync.Mutex
	minuteStart time.Time
	requests    map[netip.Addr]int
}

// allow counts a request, and reports whether it is within the limits. The counts start anew each minute.
func (l *rateLimiter) allow(from netip.Addr, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.minuteStart) >= time.Minute || l.requests == nil {
		l.minuteStart, l.requests = now, map[netip.Addr]int{}
	}
	n, known := l.requests[from]
	if n >= maxRequestsPerMinute || !known && len(l.requests) >= maxAddresses {
		return false
	}
	l.requests[from]++
	return true
}
