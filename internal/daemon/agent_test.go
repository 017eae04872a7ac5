package daemon

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
)

// An agent sends K3s's token only if it has read this mark, and the mark is not "ineligible".
func TestAnnotationGuardsTheToken(t *testing.T) {
	s := settings.Default()
	s.Etcd.Endpoints = membertest.New(t, membertest.Options{Size: 1}).Endpoints()
	s.Controller.LeaseStore, s.Kubernetes.Kubeconfig = settings.LeaseInKubernetes, filepath.Join(t.TempDir(), "kubeconfig")
	client, err := s.Etcd.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	// Without a Lease in Kubernetes, this copy is the journal.
	if _, err := client.Put(t.Context(), "/suffrage/lease/journal", `{"id": "op1", "in": "h4"}`); err != nil {
		t.Fatal(err)
	}
	for annotation, want := range map[string]string{"true": "eligible", "false": "ineligible", "no": "ineligible"} {
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if r.URL.Path == "/api/v1/nodes" {
				fmt.Fprintf(w, `{"kind": "NodeList", "items": [{"metadata": {"name": "h4", "annotations": {"suffrage.io/eligible": %q}}}]}`, annotation)
				return
			}
			fmt.Fprint(w, `{"apiVersion": "coordination.k8s.io/v1", "kind": "LeaseList", "metadata": {"resourceVersion": "1"}}`)
		}))
		defer api.Close()
		kubeconfig := fmt.Appendf(nil, `{current-context: c, contexts: [{name: c, context: {cluster: c}}],
			clusters: [{name: c, cluster: {server: %q}}]}`, api.URL)
		if err := os.WriteFile(s.Kubernetes.Kubeconfig, kubeconfig, 0o600); err != nil {
			t.Fatal(err)
		}
		_, mark, err := openOperationAndMark(t.Context(), s)
		got := map[bool]string{true: "eligible", false: "ineligible"}[mark.IsEligible()]
		if err != nil || got != want {
			t.Errorf("eligible=%s gives %s (%v), want %s", annotation, got, err, want)
		}
	}
}
