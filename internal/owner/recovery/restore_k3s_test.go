package recovery

import (
	"context"
	"strings"
	"testing"
)

func TestRestoreNeedsRunningK3sForNewTokens(t *testing.T) {
	f := &lostFleet{t: t}
	r := f.restorer(f.newHost("flavour: k3s\nk3s:\n  data_dir: ROOT/k3s\n"), "")
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // it must not wait for an API server
	if err := r.renewKubernetesAccess(ctx); err == nil || !strings.Contains(err.Error(), "sudo systemctl start k3s") {
		t.Errorf("while K3s is down: %v", err)
	}
}
