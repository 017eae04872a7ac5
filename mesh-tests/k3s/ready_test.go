package k3s_test

import (
	"context"
	"errors"
	"net"
	"testing"

	"suffrage/internal/base/ready"
	"suffrage/mesh-tests/part"
)

// TestReady: etcd loses its quorum, and the API server that is left no longer counts as ready. K3s itself still gives
// 401 to those that it does not know.
func TestReady(t *testing.T) {
	part.In(part.K3s, part.RealK3sServers)
	f := quick(t, 2, false)
	h := f.Hosts[0]
	at := net.JoinHostPort(h.Address.String(), "6443")
	own := ready.Client{K3s: h.DataDir()}
	f.Wait("it is ready", func(ctx context.Context) error { return own.Ask(ctx, at) })
	if err := f.Hosts[1].Kill(); err != nil {
		t.Fatal(err)
	}
	f.Wait("it is not ready", func(ctx context.Context) error {
		err := own.Ask(ctx, at)
		if err == nil {
			return errors.New("it is")
		}
		t.Logf("as a client of K3s's: %v", err)
		return nil
	})
	if err := (ready.Client{}).Ask(t.Context(), at); err != nil && !f.Double {
		t.Errorf("as anybody: %v; so no certificate is needed any more", err)
	}
}
