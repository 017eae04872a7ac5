package hold

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/base/ready"
)

// A host is unable only after some failures in a row, and within the time that docs/6-other/address.md promises.
func TestChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fail, slow atomic.Bool
		c := NewChecks(func() error {
			if slow.Load() {
				time.Sleep(2 * time.Second)
			}
			if fail.Load() {
				return errors.New("no cable")
			}
			return nil
		}, nil, ready.Client{}, time.Second)
		if c.Err() == nil {
			t.Error("a host that was not checked yet is able")
		}
		ctx, cancel := context.WithCancel(t.Context())
		var run sync.WaitGroup
		run.Go(func() { c.Run(ctx) })
		defer run.Wait()
		defer cancel()
		for _, tt := range []struct {
			fail bool
			last time.Duration
			able bool
		}{{false, 2500 * time.Millisecond, true}, {true, 2 * time.Second, true}, {false, time.Second, true}, {true, 3 * time.Second, false}, {false, 2 * time.Second, false}, {false, time.Second, true}} {
			fail.Store(tt.fail)
			time.Sleep(tt.last)
			if err := c.Err(); (err == nil) != tt.able {
				t.Errorf("%+v: %v", tt, err)
			}
		}
		slow.Store(true)
		fail.Store(true)
		if time.Sleep(7 * time.Second); c.Err() == nil {
			t.Error("a host is able although its server has hung for 7s, and each check ends after 2s")
		}
	})
}

// TestServers asks real servers, each in its own way.
func TestServers(t *testing.T) {
	status := func(code int) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) })
	}
	for _, tt := range []struct {
		why, listen string
		secure      bool
		status      int
		want        string // part of the error
		wait        time.Duration
	}{
		{"an API server that wants a password", "127.0.0.2:0", true, http.StatusUnauthorized, "", 0},
		{"a server without TLS", "127.0.0.2:0", false, http.StatusNotFound, "", 0},
		{"an API server whose etcd may be electing a leader", "127.0.0.2:0", true, http.StatusInternalServerError, "it answers with 500", 10 * time.Second},
		{"a server that only this host reaches", "127.0.0.1:0", true, http.StatusOK, "does not serve", 0},
	} {
		l, err := net.Listen("tcp4", tt.listen)
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewUnstartedServer(status(tt.status))
		server.Listener.Close()
		server.Listener = l
		if tt.secure {
			server.StartTLS()
		} else {
			server.Start()
		}
		wait, err := NewChecks(func() error { return nil }, []int{l.Addr().(*net.TCPAddr).Port}, ready.Client{}, 5*time.Second).checkOnce(t.Context())
		server.Close()
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.why, err, tt.want)
		}
		if wait != tt.wait {
			t.Errorf("%s: it counts after %v, want %v", tt.why, wait, tt.wait)
		}
	}
}
