package daemon

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/fleet/settings"
)

func TestClientPortNeedsCertificates(t *testing.T) {
	s := settings.Default()
	s.Host, s.Dir, s.Etcd.Endpoints, s.Endpoint.ClientPort = "h1", t.TempDir(), []string{"http://127.0.0.1:1"}, 2479
	if _, err := newEndpoint(s, nil, nil, prometheus.NewRegistry(), slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "needs an etcd with certificates") {
		t.Errorf("an etcd without TLS: %v", err)
	}
}
