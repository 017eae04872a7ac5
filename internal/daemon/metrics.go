package daemon

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/localetcd"
	"suffrage/internal/base/serve"
	"suffrage/internal/fleet/settings"
)

// With agent.expose_metrics the agent passes on the metrics that the services of its host serve on loopback. So
// none of them has to restart, least of all etcd, and their other routes stay on loopback. If they listened themselves, every
// standby's etcd would also be a target that is down.

const (
	// metricsTimeout is shorter than Prometheus's default of 10 s, so that Prometheus gets the error.
	metricsTimeout = 8 * time.Second
	// metricsMaxAge is how long an answer is used again. Anybody may ask, and each read costs etcd time.
	metricsMaxAge = 2 * time.Second
	// maxMetrics bounds the metrics of one service, in bytes.
	maxMetrics = 4 << 20
)

// memberPrefixes begin the names of the metrics that are passed on from etcd's port. K3s serves all metrics of
// Kubernetes there too. They have megabytes, and Kubernetes shows them only to users with a permission.
var memberPrefixes = []string{"etcd_server_", "etcd_disk_", "etcd_mvcc_", "etcd_network_", "suffrage_member_"}

// metricsServer listens while agent.expose_metrics is true.
type metricsServer struct {
	handler http.Handler
	log     *slog.Logger

	mu   sync.Mutex
	at   string // "" while it does not listen
	stop func()
}

func newMetricsServer(s settings.Settings, log *slog.Logger) *metricsServer {
	options := httpclient.Options{SingleUse: true, NoCompression: true, MaxHeader: httpclient.SmallHeader}
	client := httpclient.New(metricsTimeout, options)
	options.Dial = localetcd.Dial
	memberClient := httpclient.New(metricsTimeout, options)
	virtualIP := &metricsRelay{client: client}
	if len(s.Address.IP) > 0 {
		virtualIP.url = "http://" + s.Address.Metrics + "/metrics"
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics/agent", &metricsRelay{client: client, url: "http://" + s.Agent.Metrics + "/metrics"})
	mux.Handle("GET /metrics/controller", &metricsRelay{client: client, url: "http://" + s.Controller.Metrics + "/metrics"})
	mux.Handle("GET /metrics/member", &metricsRelay{client: memberClient, url: s.Agent.MemberMetrics, prefixes: memberPrefixes})
	mux.Handle("GET /metrics/address", virtualIP)
	mux.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "Each service has its own path: /metrics/agent, /metrics/controller, /metrics/member and /metrics/address.",
			http.StatusNotFound)
	})
	return &metricsServer{handler: mux, log: log}
}

// Apply opens or closes the port. After an error, the next call tries again.
func (m *metricsServer) Apply(s settings.Settings) error {
	at, err := s.MetricsAddress()
	if err == nil {
		err = m.listen(at)
	}
	if err != nil {
		return advice.Errorf("its metrics are not exposed: %w; correct that there, or run: %s",
			err, advice.Run("suffrage config unset agent.expose_metrics"))
	}
	return nil
}

// Close closes the port.
func (m *metricsServer) Close() { _ = m.listen("") }

func (m *metricsServer) listen(at string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if at == m.at {
		return nil
	}
	if m.at != "" {
		m.stop()
		m.log.Info("stopped exposing metrics", "listen", m.at)
		m.at = ""
	}
	if at == "" {
		return nil
	}
	l, err := net.Listen("tcp", at)
	if err != nil {
		return err
	}
	srv := serve.NewServer(m.handler, serve.Options{})
	go srv.Serve(serve.Limit(l))                         //nolint:errcheck // it ends only with stop
	m.at, m.stop = at, func() { srv.Close(); l.Close() } // Serve may not have begun
	m.log.Info("exposing metrics", "listen", at)
	return nil
}

// metricsRelay serves the metrics of one service. If the service does not run, it serves none and succeeds:
// Prometheus asks every host for every service, and a standby without etcd is not down.
type metricsRelay struct {
	client   *http.Client
	url      string   // "" if the host has no such service
	prefixes []string // nil keeps all metrics

	mu      sync.Mutex // one read at a time
	expires time.Time
	text    []byte
	err     error
}

func (r *metricsRelay) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	text, err := r.cached()
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	_, _ = w.Write(text) // the reader may have left
}

func (r *metricsRelay) cached() ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.url != "" && time.Now().After(r.expires) {
		r.text, r.err = r.read()
		r.expires = time.Now().Add(metricsMaxAge)
	}
	return r.text, r.err
}

func (r *metricsRelay) read() ([]byte, error) {
	resp, err := r.client.Get(r.url)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the service answers with status %d", resp.StatusCode)
	}
	return filterMetrics(resp.Body, r.prefixes)
}

// filterMetrics returns the lines of Prometheus's text format whose metric begins with one of the prefixes.
func filterMetrics(from io.Reader, prefixes []string) (text []byte, err error) {
	lines := bufio.NewScanner(from)
	for lines.Scan() {
		name := bytes.TrimPrefix(bytes.TrimPrefix(lines.Bytes(), []byte("# HELP ")), []byte("# TYPE "))
		if prefixes != nil && !slices.ContainsFunc(prefixes, func(p string) bool { return bytes.HasPrefix(name, []byte(p)) }) {
			continue
		}
		if text = append(append(text, lines.Bytes()...), '\n'); len(text) > maxMetrics {
			return nil, fmt.Errorf("the service has more than %d MiB of metrics", maxMetrics>>20)
		}
	}
	return text, lines.Err()
}
