package daemon

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
)

func TestStandbyAsksForNoAlarm(t *testing.T) {
	var asked atomic.Bool
	member := httptest.NewUnstartedServer(http.NotFoundHandler())
	member.Config.ConnState = func(net.Conn, http.ConnState) { asked.Store(true) }
	member.Start()
	defer member.Close()
	s := settings.Default()
	s.Data, s.Etcd.Endpoints = t.TempDir(), []string{member.URL}
	fence := filepath.Join(s.Data, "fence.json")
	if err := os.WriteFile(fence, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if isFull(t.Context(), s, identity.RosterHost{}) || asked.Load() {
		t.Error("a standby asks etcd")
	}
	s.Data = t.TempDir()
	if isFull(t.Context(), s, identity.RosterHost{}) || !asked.Load() {
		t.Error("a host without a fence does not ask etcd")
	}
}
