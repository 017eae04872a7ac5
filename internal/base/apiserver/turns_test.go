package apiserver

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/base/rtt"
)

// servers are API servers by address, whose answers a test chooses.
type servers struct{ codes sync.Map }

func (s *servers) RoundTrip(req *http.Request) (*http.Response, error) {
	found, _ := s.codes.Load(req.URL.Hostname())
	code, _ := found.(int)
	if code == 0 {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	w.WriteHeader(code)
	resp := w.Result()
	resp.Request = req
	return resp, nil
}

// What one server does not answer, the next request asks another one. No write is sent twice.
func TestTurns(t *testing.T) {
	s := &servers{}
	rt := &turns{RoundTripper: s, servers: func() []string { return []string{"10.0.0.3", "10.0.0.2", "10.0.0.1"} }}
	ask := func() (string, int) {
		resp, err := rt.RoundTrip(httptest.NewRequest(http.MethodPatch, "https://10.0.0.9:6443/x", nil))
		if err != nil {
			return err.Error(), 0
		}
		return resp.Request.URL.Host, resp.StatusCode
	}
	for _, tt := range []struct {
		first, second, code int
		want                string
	}{
		{200, 503, 200, "10.0.0.1:6443"},
		{0, 200, 0, "10.0.0.1:6443: connection refused"}, // it was used last
		{0, 200, 200, "10.0.0.2:6443"},
		{200, 503, 503, "10.0.0.2:6443"},
		{200, 503, 200, "10.0.0.1:6443"},
		{401, 503, 401, "10.0.0.1:6443"}, // the token has expired, and that is an answer
		{0, 503, 0, "10.0.0.1:6443: connection refused"},
		{0, 503, 0, errNoServer.Error()},
	} {
		s.codes.Store("10.0.0.1", tt.first)
		s.codes.Store("10.0.0.2", tt.second)
		if got, code := ask(); got != tt.want || code != tt.code {
			t.Errorf("%+v: %s %d", tt, got, code)
		}
	}
}

func TestReadOutlivesItsServer(t *testing.T) {
	s := &servers{}
	s.codes.Store("10.0.0.2", http.StatusOK)
	rt := &turns{RoundTripper: s, last: "10.0.0.1:6443", servers: func() []string { return []string{"10.0.0.1", "10.0.0.2"} }}
	read := httptest.NewRequest(http.MethodGet, "https://10.0.0.9:6443/x", nil)
	if resp, err := rt.RoundTrip(read); err != nil || resp.Request.URL.Host != "10.0.0.2:6443" {
		t.Errorf("with another server: %v, %v", resp, err)
	}
	s.codes.Clear()
	if _, err := rt.RoundTrip(read); err == nil || err.Error() != "10.0.0.2:6443: connection refused" {
		t.Errorf("without another server: %v", err)
	}
}

// The search for a server costs a read through the quorum.
func TestReadsSkipTheSearchWithAHint(t *testing.T) {
	for _, tt := range []struct {
		method   string
		hinted   int
		want     string
		searches bool
	}{
		{http.MethodGet, 200, "10.0.0.2:6443", false},
		{http.MethodGet, 503, "10.0.0.1:6443", true},
		{http.MethodGet, 0, "10.0.0.1:6443", true},
		{http.MethodPatch, 200, "10.0.0.1:6443", true},
	} {
		s, searched := &servers{}, false
		s.codes.Store("10.0.0.1", 200)
		s.codes.Store("10.0.0.2", tt.hinted)
		rt := &turns{RoundTripper: s, hint: "10.0.0.2:6443", servers: func() []string { searched = true; return []string{"10.0.0.1"} }}
		resp, err := rt.RoundTrip(httptest.NewRequest(tt.method, "https://10.0.0.9:6443/x", nil))
		if err != nil || resp.Request.URL.Host != tt.want || searched != tt.searches {
			t.Errorf("%+v: searched %t: %v, %v", tt, searched, resp, err)
		}
	}
}

func TestFindReady(t *testing.T) {
	api := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer api.Close()
	c := Config{Kubeconfig: filepath.Join(t.TempDir(), "kubeconfig"), Servers: func() []string { return []string{"127.0.0.2", "127.0.0.1"} }}
	text := "current-context: k3s\nclusters: [{name: k3s, cluster: {insecure-skip-tls-verify: true, server: " + api.URL + "}}]\ncontexts: [{name: k3s, context: {cluster: k3s}}]\n"
	if err := os.WriteFile(c.Kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if c.Ready = c.FindReady(t.Context()); c.Ready != api.Listener.Addr().String() {
		t.Errorf("it finds %q", c.Ready)
	}
	api.Close()
	if got := c.FindReady(t.Context()); got != "" {
		t.Errorf("it finds %q, which has stopped", got)
	}
}

func TestFailedReadyCheckIsRepeatedOnSlowLinks(t *testing.T) {
	laptop := netip.MustParseAddr("10.0.0.1")
	defer rtt.Record(laptop, 0)
	for _, tt := range []struct {
		roundTrip, readyAfter time.Duration
		want                  error
	}{
		{0, 2 * time.Second, errNoServer},
		{600 * time.Millisecond, 2 * time.Second, nil},
		{600 * time.Millisecond, time.Minute, errNoServer},
	} {
		synctest.Test(t, func(t *testing.T) {
			rtt.Record(laptop, tt.roundTrip)
			s := &servers{}
			s.codes.Store(laptop.String(), http.StatusInternalServerError)
			time.AfterFunc(tt.readyAfter, func() { s.codes.Store(laptop.String(), http.StatusOK) })
			rt := &turns{RoundTripper: s, servers: func() []string { return []string{laptop.String()} }}
			if _, err := rt.RoundTrip(httptest.NewRequest(http.MethodPost, "https://10.0.0.9:6443/x", nil)); err != tt.want {
				t.Errorf("%+v: %v", tt, err)
			}
		})
	}
}

// silentServers answer as servers do, but those without a code hang. They note who was checked.
type silentServers struct {
	servers
	checked sync.Map
}

func (s *silentServers) RoundTrip(req *http.Request) (*http.Response, error) {
	s.checked.Store(req.URL.Hostname(), true)
	if _, answers := s.codes.Load(req.URL.Hostname()); !answers {
		<-req.Context().Done()
	}
	return s.servers.RoundTrip(req)
}

// K3s logs an error for each check that is cancelled.
func TestSearchAsksNoMoreServersThanItNeeds(t *testing.T) {
	for _, tt := range []struct {
		local   string
		codes   map[string]int
		want    string
		checked int
	}{
		{"", map[string]int{"h1": 200, "h2": 200, "h3": 200}, "h1", 1},
		{"h3", map[string]int{"h1": 200, "h2": 200, "h3": 200}, "h3", 1},
		{"", map[string]int{"h1": 0, "h2": 200, "h3": 200}, "h2", 2},
		{"", map[string]int{"h3": 200}, "h3", 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &silentServers{}
			for host, code := range tt.codes {
				s.codes.Store(host, code)
			}
			rt := &turns{RoundTripper: s, local: tt.local, servers: func() []string { return []string{"h1", "h2", "h3"} }}
			got := rt.ready(httptest.NewRequest(http.MethodGet, "https://h9:6443/x", nil))

			synctest.Wait()
			checked := 0
			for range s.checked.Range {
				checked++
			}
			if got != tt.want+":6443" || checked != tt.checked {
				t.Errorf("%+v: it finds %q, and has checked %d", tt, got, checked)
			}
		})
	}
}
