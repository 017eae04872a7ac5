package fleet

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/base/apiserver"
	"suffrage/membership/kube"
)

// The token of a former K3s server changes while its programs run.
func TestFormerServerGetsNoLease(t *testing.T) {
	f := &Client{Nodes: &kube.Nodes{}}
	f.Settings.Host, f.Settings.Kubernetes.Kubeconfig = "h3", filepath.Join(t.TempDir(), "kubeconfig")
	for _, account := range []string{apiserver.ServerAccount, apiserver.StandbyAccount} {
		claims := base64.RawURLEncoding.EncodeToString([]byte(`{"sub": "system:serviceaccount:suffrage:` + account + `", "exp": 1}`))
		file := fmt.Appendf(nil, `{current-context: c, contexts: [{name: c, context: {cluster: c, user: c}}],
			clusters: [{name: c, cluster: {server: "https://127.0.0.1:9"}}], users: [{name: c, user: {token: head.%s.signature}}]}`, claims)
		if err := os.WriteFile(f.Settings.Kubernetes.Kubeconfig, file, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := f.DelegatesMaintenance(); got != (account == apiserver.StandbyAccount) {
			t.Fatalf("with a token of %s it delegates: %t", account, got)
		}
	}
	const want = "nothing was changed: h3 is no K3s server, and its Kubernetes token only reads: run this on a server"
	if err := f.Explain(f.WithLease(t.Context(), "lead h2", nil, nil)); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
