package member

import (
	"log/slog"
	"strings"
	"testing"

	"go.uber.org/zap"
)

func TestEtcdRepeatsNoKeyOfALine(t *testing.T) {
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, nil)).With("host", "h1")
	zap.New(&logCore{log: log}).Warn("failed to resolve URL Host", zap.String("url", "https://h2:2380"), zap.String("host", "h2:2380"))
	const want = `level=WARN msg="failed to resolve URL Host" host=h1 etcd_host=h2:2380 url=https://h2:2380`
	if !strings.Contains(out.String(), want) {
		t.Errorf("got %s", &out)
	}
}
