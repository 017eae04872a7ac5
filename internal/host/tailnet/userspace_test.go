package tailnet

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestIsUserspace(t *testing.T) {
	t.Chdir(t.TempDir()) // a socket's path must be short
	for _, tt := range []struct {
		status      int
		body        string
		want, fails bool
	}{
		{200, `{"BackendState":"Running","TUN":false}`, true, false},
		{200, `{"BackendState":"Running","TUN":true}`, false, false},
		{200, "{", false, true},
		{403, "", false, true},
	} {
		l, err := net.Listen("unix", "socket")
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.Server{Listener: l, Config: new(http.Server)}
		server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tt.status)
			if _, err := fmt.Fprint(w, tt.body); err != nil {
				t.Error(err)
			}
		})
		server.Start()
		if got, err := IsUserspace(t.Context(), "socket"); got != tt.want || (err != nil) != tt.fails {
			t.Errorf("%d %s: got %t, %v", tt.status, tt.body, got, err)
		}
		server.Close()
	}
}

func TestStoppedTailscaleIsNotInUserspaceMode(t *testing.T) {
	t.Chdir(t.TempDir())
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: "stale"})
	if err != nil {
		t.Fatal(err)
	}
	l.SetUnlinkOnClose(false)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	for _, socket := range []string{"stale", "none"} {
		if got, err := IsUserspace(t.Context(), socket); got || err != nil {
			t.Errorf("%s: got %t, %v", socket, got, err)
		}
	}
	if MayBeUserspace("none") {
		t.Error("a host without the socket may run tailscaled")
	}
}
