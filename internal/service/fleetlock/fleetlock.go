// Package fleetlock answers systems that update themselves and ask before they reboot their host, such as
// Fedora CoreOS with Zincati. They speak the FleetLock protocol:
// https://coreos.github.io/zincati/development/fleetlock/protocol/
//
// The protocol has no authentication. So Listen takes only loopback addresses, and every request is about
// the host that serves it, also if the request has the ID of another one.
package fleetlock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"suffrage/internal/base/serve"
	"suffrage/internal/base/text"
)

// Host is the one that this process runs on.
type Host interface {
	// Down returns nil when the host may reboot. Asked again before Up, it says yes again.
	Down(context.Context) error
	// Up returns nil when the host is healthy, and another one may go down. It does nothing for a host
	// that somebody else took down, or nobody.
	Up(context.Context) error
}

// Later is an error that is an answer: not now, but perhaps when the client asks again.
type Later struct{ Err error }

func (l *Later) Error() string { return l.Err.Error() }

func (l *Later) Unwrap() error { return l.Err }

// maxBody bounds a request, in bytes.
const maxBody = 16 << 10

// Handler answers for a host.
func Handler(h Host, log *slog.Logger) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST /v1/pre-reboot", answer("may this host reboot?", h.Down, log))
	mux.Handle("POST /v1/steady-state", answer("this host has booted", h.Up, log))
	return mux
}

// request is what a client sends. Its ID and its group do not matter here, but a request without them is
// not one of the protocol.
type request struct {
	Client struct {
		ID    string `json:"id"`
		Group string `json:"group"`
	} `json:"client_params"`
}

// failure is the protocol's form of an error. Zincati counts the kinds, and logs the value.
type failure struct {
	Kind  string `json:"kind"`
	Value string `json:"value"`
}

func answer(what string, do func(context.Context) error, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := check(w, r); err != nil {
			fail(w, http.StatusBadRequest, failure{"invalid_request", err.Error()})
			return
		}
		err := do(r.Context())
		switch {
		case err == nil:
			log.Info("answered a FleetLock client", "asked", what, "answer", "yes")
		case errors.As(err, new(*Later)):
			log.Info("answered a FleetLock client", "asked", what, "answer", "not now", "why", err)
			fail(w, http.StatusConflict, failure{"not_now", err.Error()})
		default:
			log.Warn("could not answer a FleetLock client", "asked", what, "err", err)
			fail(w, http.StatusInternalServerError, failure{"failed", err.Error()})
		}
	})
}

// check refuses what is not of the protocol. A page in a browser can send the header only to its own site,
// and a name of another site may lead here, so the request has to name this host by its address.
func check(w http.ResponseWriter, r *http.Request) error {
	if !local(r.Host) {
		return fmt.Errorf("asked for %.100q: use an address such as 127.0.0.1, or localhost", r.Host)
	}
	if r.Header.Get("fleet-lock-protocol") != "true" {
		return errors.New("the header 'fleet-lock-protocol: true' is missing")
	}
	var q request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&q); err != nil {
		return fmt.Errorf("the body is not JSON of the protocol: %w", err)
	}
	if q.Client.ID == "" || q.Client.Group == "" {
		return errors.New("client_params needs an id and a group")
	}
	return nil
}

func local(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		name = host
	}
	a, err := netip.ParseAddr(name)
	return name == "localhost" || err == nil && a.IsLoopback()
}

func fail(w http.ResponseWriter, code int, f failure) {
	f.Value = text.Line(f.Value)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(f) // the client has gone
}

// Address reads a setting: an address and a port that only this host reaches.
func Address(s string) (netip.AddrPort, error) {
	a, err := netip.ParseAddrPort(s)
	if err != nil || !a.Addr().IsLoopback() || a.Port() == 0 {
		return a, errors.New("a loopback address and a port, such as 127.0.0.1:7406")
	}
	return a, nil
}

// Run serves on an address until ctx ends. That also ends the requests that are not answered yet.
func Run(ctx context.Context, address string, h http.Handler) error {
	at, err := Address(address)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", at.String())
	if err != nil {
		return fmt.Errorf("fleetlock: listen on %s: %w: does something else use this port?", at, err)
	}
	srv := serve.NewServer(h, serve.Options{
		Context:      ctx,
		ReadTimeout:  serve.NoTimeout, // a request waits for the maintenance lock
		WriteTimeout: serve.NoTimeout,
	})
	served := make(chan error, 1)
	go func() { served <- srv.Serve(l) }()
	select {
	case err := <-served:
		return fmt.Errorf("fleetlock: %w", err)
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second) // to undo what they did
	defer cancel()
	return errors.Join(ctx.Err(), srv.Shutdown(grace), srv.Close())
}
