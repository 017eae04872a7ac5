package apiserver

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"
)

// serveObjects answers each request with the object at its path, and records the patches.
func serveObjects(t *testing.T, objects map[string]string) (cfg *rest.Config, patches *[]string) {
	t.Helper()
	patches = new([]string)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		object, exists := objects[req.URL.Path]
		body, err := io.ReadAll(req.Body)
		if err != nil || !exists {
			http.NotFound(w, req)
			return
		}
		if req.Method == http.MethodPatch {
			*patches = append(*patches, req.URL.Path+" "+string(body))
		}
		w.Header().Set("Content-Type", "application/json")
		if _, err := io.WriteString(w, object); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return &rest.Config{Host: server.URL}, patches
}

func TestANodeIsSilentUntilItsLeaseIsWritten(t *testing.T) {
	cfg, _ := serveObjects(t, map[string]string{
		"/api/v1/nodes": `{"items": [{"metadata": {"name": "lost", "resourceVersion": "900"}},
			{"metadata": {"name": "survivor"}}, {"metadata": {"name": "no-lease"}}]}`,
		"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases": `{"items": [
			{"metadata": {"name": "lost", "resourceVersion": "500"}}, {"metadata": {"name": "survivor", "resourceVersion": "501"}}]}`,
	})
	if got, err := ListSilentNodes(t.Context(), cfg, 500); err != nil || !slices.Equal(got, []string{"lost", "no-lease"}) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestForgetNodeAddresses(t *testing.T) {
	const (
		annotated = `"annotations": {"k3s.io/internal-ip": "192.0.2.2"}`
		owners    = `{"key":"gpu","effect":"NoSchedule"}`
		taint     = `{"key":"node.cloudprovider.kubernetes.io/uninitialized","value":"true","effect":"NoSchedule"}`
		forget    = `/status {"metadata":{"annotations":{"alpha.kubernetes.io/provided-node-ip":"unknown"}},"status":{"addresses":null}}`
	)
	cfg, patches := serveObjects(t, map[string]string{
		"/api/v1/nodes/h2":           `{"metadata": {"resourceVersion": "7", ` + annotated + `}, "spec": {"taints": [` + owners + `]}}`,
		"/api/v1/nodes/h2/status":    `{"metadata": {"resourceVersion": "8"}, "spec": {"taints": [` + owners + `]}}`,
		"/api/v1/nodes/again":        `{"metadata": {` + annotated + `}}`,
		"/api/v1/nodes/again/status": `{"spec": {"taints": [` + taint + `]}}`,
		"/api/v1/nodes/other-cloud":  `{}`,
	})
	if err := ForgetNodeAddresses(t.Context(), cfg, []string{"deleted", "other-cloud", "h2", "again"}); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"/api/v1/nodes/h2" + forget,
		`/api/v1/nodes/h2 {"metadata":{"resourceVersion":"8"},"spec":{"taints":[` + owners + "," + taint + `]}}`,
		"/api/v1/nodes/again" + forget,
	}
	if diff := cmp.Diff(want, *patches); diff != "" {
		t.Error(diff)
	}
}
