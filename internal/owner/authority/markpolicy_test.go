package authority

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"sync/atomic"
	"testing"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/rules/distro"
)

func TestOnlyAServerInstallsTheMarkPolicy(t *testing.T) {
	var written atomic.Int32
	api := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if written.Add(1); r.Method != http.MethodPatch || path.Base(r.URL.Path) != "suffrage-marks" {
			t.Errorf("it touches another rule: %s %s", r.Method, r.URL.Path)
		}
	}))
	defer api.Close()
	s := settings.DefaultFor(distro.K3s)
	s.Data, s.K3s.DataDir = t.TempDir(), t.TempDir()
	s.Kubernetes.Kubeconfig = localk3s.AdminKubeconfig(s)
	if err := InstallMarkPolicy(t.Context(), s); err != nil || written.Load() > 0 {
		t.Fatalf("on a K3s agent: %d objects, %v", written.Load(), err)
	}

	file := localk3s.AdminKubeconfig(s)
	kubeconfig := fmt.Appendf(nil, "current-context: k3s\nclusters: [{name: k3s, cluster: {server: %q}}]\n"+
		"contexts: [{name: k3s, context: {cluster: k3s}}]\n", api.URL)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, kubeconfig, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := InstallMarkPolicy(t.Context(), s); err != nil || written.Load() != 4 {
		t.Errorf("on a server: %d objects, %v", written.Load(), err)
	}
}
