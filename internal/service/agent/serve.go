package agent

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/serve"
	"suffrage/probes"
)

// serveAPI serves the API and answers pings until the context ends.
func (a *Agent) serveAPI(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/report", a.requireHost(a.serveReport))
	mux.HandleFunc("GET /v1/order", a.requireHost(a.serveLastOrder))
	mux.HandleFunc("POST /v1/order", a.serveOrder)
	mux.HandleFunc("POST "+holdPath, a.serveHold)
	mux.HandleFunc("GET /v1/standing", a.requireHost(a.serveStanding))
	mux.HandleFunc("GET /v1/incidents", a.requireHost(a.serveIncidents))
	mux.HandleFunc("GET /v1/leader", a.requireHost(a.serveLeader))
	mux.HandleFunc("GET /v1/ran", a.requireHost(a.serveRan))
	mux.HandleFunc("POST /v1/delegate/{verb}", a.serveCall)
	mux.HandleFunc("GET /v1/k3s-settings", a.serveK3sBundle)
	mux.HandleFunc("GET "+whoisPath, a.forOwnController(a.serveWhois))
	mux.HandleFunc("GET "+userspacePath, a.forOwnController(a.serveUserspace))
	mux.HandleFunc("GET /v1/root", a.serveRoot)
	mux.HandleFunc("POST /v1/settings", a.requireHost(a.serveSettings))
	mux.HandleFunc(BackupPath, a.serveBackups)
	mux.HandleFunc("GET /v1/notify", a.requireHost(a.serveNotify))
	mux.HandleFunc("POST /v1/heartbeat", a.requireHost(a.serveHeartbeat))
	mux.HandleFunc("GET "+timelinePath+"{$}", a.requireHost(a.serveTimelineList))
	mux.HandleFunc("GET "+timelinePath+"{name}", a.requireHost(a.serveTimelineFile))
	mux.HandleFunc("GET /v1/inheritance", a.serveInheritance)
	mux.HandleFunc("GET "+replacementPath, a.serveReplacement)
	mux.HandleFunc("GET "+etcdStartPath, a.requireHost(a.serveEtcdStart))
	mux.HandleFunc("GET /v1/list", a.serveList)
	mux.HandleFunc("POST /v1/list", a.serveNewList)
	srv := serve.NewServer(mux, serve.Options{
		TLS:           identity.ServerTLS(a.o.Key, a.roster.Load, "h2", probes.PingProtocol),
		OnlyHTTP2:     true,
		HTTP2:         &http.HTTP2Config{MaxConcurrentStreams: 16},
		HeaderTimeout: 10 * time.Second,
		WriteTimeout:  time.Minute,
		IdleTimeout:   5 * time.Minute,
		ErrorLog:      slog.NewLogLogger(newThrottledHandler(a.log.Handler()), slog.LevelWarn),
	})
	srv.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){
		probes.PingProtocol: func(_ *http.Server, conn *tls.Conn, _ http.Handler) {
			// The peer that sent the pings reports how they ended.
			if err := probes.ServePings(conn); err != nil {
				a.log.Debug("pings of a peer ended", "err", err)
			}
		},
	}
	a.admitNonRosterPeers(srv.TLSConfig)
	return serve.HTTP(ctx, "agent", srv, a.limitAPI(srv.ErrorLog))
}

// requireHost refuses a peer that is not in the roster. The connection may be older than the roster.
func (a *Agent) requireHost(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if _, err := identity.PeerName(*req.TLS, a.roster.Load()); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		next(w, req)
	}
}

// serveReport answers GET /v1/report?after=N with the samples after N.
func (a *Agent) serveReport(w http.ResponseWriter, req *http.Request) {
	var after uint64
	q := req.URL.Query()
	if s := q.Get("after"); s != "" {
		var err error
		if after, err = strconv.ParseUint(s, 10, 64); err != nil {
			http.Error(w, "after: want a sequence number", http.StatusBadRequest)
			return
		}
	}
	if q.Has(pingKey) {
		a.choosePeers(q[pingKey])
	}
	r := a.Report(after)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	report, err := json.Marshal(r)
	if err == nil {
		err = a.reports.write(w, req, append(report, '\n'))
	}
	if err != nil {
		a.log.Debug("a report was not sent", "err", err)
	}
}

// serveMetrics serves metrics and health, without TLS.
func (a *Agent) serveMetrics(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(a.o.Registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4}))
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { writeHealth(w, a.checkLive()) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { writeHealth(w, a.checkReady()) })
	srv := serve.NewServer(mux, serve.Options{
		IdleTimeout: 5 * time.Minute,
		ErrorLog:    slog.NewLogLogger(newThrottledHandler(a.log.Handler()), slog.LevelWarn),
	})
	return serve.HTTP(ctx, "agent", srv, serve.Limit(a.metrics))
}

// writeHealth answers a health check with "ok", or with 503 and the error.
func writeHealth(w http.ResponseWriter, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// checkLive gives an error if the schedule does not run. Restarting the agent helps then.
func (a *Agent) checkLive() error {
	overdue := a.schedule.overdue()
	if overdue > 3*a.o.Config.Period.Std()+10*time.Second {
		return fmt.Errorf("no tick for %v", overdue.Round(time.Second))
	}
	return nil
}

// checkReady returns an error until every probe has run once, with or without success.
func (a *Agent) checkReady() error {
	if names := a.store.pendingProbes(); len(names) > 0 {
		return fmt.Errorf("have not run yet: %s", strings.Join(names, ", "))
	}
	return nil
}

// stripRemotePort removes the client's port from a log line of net/http, so that repeated attempts give the
// same text.
func stripRemotePort(text string) string {
	from, rest, ok := strings.Cut(text, " from ")
	addr, rest, ok2 := strings.Cut(rest, ": ")
	if host, _, err := net.SplitHostPort(addr); ok && ok2 && err == nil {
		return from + " from " + host + ": " + rest
	}
	return text
}
