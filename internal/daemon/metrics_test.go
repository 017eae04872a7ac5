package daemon

import (
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
)

func TestMetricsRelay(t *testing.T) {
	const leader = "# HELP etcd_server_has_leader Whether.\n# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 1\n"
	const kubernetes = "# TYPE apiserver_request_total counter\napiserver_request_total{resource=\"secrets\"} 7\netcd_request_duration_seconds_count 9\n"
	text := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }
	}
	for _, tt := range []struct {
		why, path string
		service   http.Handler // nil: it does not run
		status    int
		want      string
	}{
		{"the agent", "/metrics/agent", text("go_goroutines 9\n"), 200, "go_goroutines 9\n"},
		{"the controller", "/metrics/controller", text("suffrage_leading 1\n"), 200, "suffrage_leading 1\n"},
		{"only etcd's part of K3s", "/metrics/member", text(kubernetes + leader), 200, leader},
		{"a standby is not down", "/metrics/member", nil, 200, ""},
		{"no virtual IP", "/metrics/address", text("other 1\n"), 200, ""},
		{"other routes stay on loopback", "/decision", text("{}"), 404,
			"Each service has its own path: /metrics/agent, /metrics/controller, /metrics/member and /metrics/address.\n"},
		{"a redirect", "/metrics/member", http.RedirectHandler("/decision", http.StatusFound), 502, "the service answers with status 302\n"},
		{"too much", "/metrics/agent", text(strings.Repeat(strings.Repeat("a", 1023)+"\n", 4097)), 502, "the service has more than 4 MiB of metrics\n"},
		{"half an answer", "/metrics/agent", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, "up 1")
		}), 502, "unexpected EOF\n"},
	} {
		service := httptest.NewServer(tt.service)
		if tt.service == nil {
			service.Close()
		}
		s, at := settings.Default(), service.Listener.Addr().String()
		s.Agent.Metrics, s.Controller.Metrics, s.Address.Metrics, s.Agent.MemberMetrics = at, at, at, service.URL+"/metrics"
		got := httptest.NewRecorder()
		newMetricsServer(s, nil).handler.ServeHTTP(got, httptest.NewRequest(http.MethodGet, tt.path, nil))
		if got.Code != tt.status || got.Body.String() != tt.want {
			t.Errorf("%s: %d %.200q, want %d %q", tt.why, got.Code, got.Body, tt.status, tt.want)
		}
		service.Close()
	}
}

func TestMetricsRelaySparesTheService(t *testing.T) {
	var reads atomic.Int64
	service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reads.Add(1) }))
	defer service.Close()
	relay := &metricsRelay{client: service.Client(), url: service.URL}
	const requests = 1000
	for range requests {
		if _, err := relay.cached(); err != nil {
			t.Fatal(err)
		}
	}
	if n := reads.Load(); n == 0 || n > requests/10 {
		t.Errorf("%d requests caused %d reads", requests, n)
	}
}

func TestMetricsFollowTheSettings(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "up 1") }))
	defer service.Close()
	// The port is fixed, so the test has an address of its own.
	h1 := identity.RosterHost{Name: "h1", Address: netip.AddrFrom4([4]byte{127, 254, byte(rand.N(256)), byte(1 + rand.N(254))}), Fingerprint: identity.Fingerprint{1}}
	dir, at := t.TempDir(), netip.AddrPortFrom(h1.Address, settings.MetricsPort).String()
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	own := fmt.Sprintf("host: h1\ndir: %s\ndata: %[1]s\nagent:\n  metrics: %s\n", dir, service.Listener.Addr())
	write("roster.yaml", "hosts:\n"+h1.Entry())
	started, err := settings.Read(write("suffrage.yaml", own))
	if err != nil {
		t.Fatal(err)
	}
	f := newSettingsFollower(started, nil, slog.New(slog.DiscardHandler))
	defer f.metrics.Close()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

	const on = "  expose_metrics: true\n"
	for _, tt := range []struct {
		why, more     string
		taken, serves bool
		problem       string
	}{
		{why: "off by default"},
		{why: "another program has the port", more: on, taken: true, problem: "address already in use"},
		{why: "the port is free again", more: on, serves: true},
		{why: "it stays open", more: on, serves: true},
		{why: "off again"},
		{why: "the web UI is to have the port", more: on + "controller: {page: {listen: '" + at + "'}}", problem: "controller.page.listen has port 7407"},
	} {
		write("suffrage.yaml", own+tt.more)
		var other net.Listener
		if tt.taken {
			if other, err = net.Listen("tcp", at); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := f.read(); err != nil {
			t.Fatal(err)
		}
		if tt.taken {
			other.Close()
		}
		var body []byte
		if resp, err := client.Get("http://" + at + "/metrics/agent"); err == nil {
			body, _ = io.ReadAll(resp.Body)
			resp.Body.Close()
		}
		problems := strings.Join(f.Facts().Problems, "\n")
		if (string(body) == "up 1\n") != tt.serves || !strings.Contains(problems, tt.problem) || (problems == "") != (tt.problem == "") {
			t.Errorf("%s: it serves %q; problems: %q", tt.why, body, problems)
		}
	}
}
