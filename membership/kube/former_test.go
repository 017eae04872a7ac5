package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"reflect"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
)

func TestFormerServersAreLeftTogether(t *testing.T) {
	pod := func(host, namespace, name, label, spec string) string {
		return fmt.Sprintf(`{"metadata":{"namespace":%q,"name":%q,"labels":{"k8s-app":%q},"ownerReferences":[{"kind":"ReplicaSet","controller":true}]},
			"spec":{"nodeName":%q%s}}`, namespace, name, label, host, spec)
	}
	dns := pod("h1", "kube-system", "coredns-1", "kube-dns", "")
	pods := map[string][]string{
		"h1": {dns, pod("h1", "shop", "web-1", "web", "")},
		"h2": {pod("h2", "shop", "camera-1", "camera", `,"nodeSelector":{"laptop":"yes"}`)},
		"h3": {pod("h3", "shop", "cache-1", "guarded", `,"volumes":[{"emptyDir":{}}]`), pod("h3", "shop", "db-1", "guarded", "")},
	}
	for _, otherDNS := range [][]string{nil, {pod("h4", "kube-system", "coredns-2", "kube-dns", "")}} {
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			items := pods[strings.TrimPrefix(r.URL.Query().Get("fieldSelector"), "spec.nodeName=")]
			switch {
			case r.URL.Query().Has("labelSelector"):
				items = append([]string{dns}, otherDNS...)
			case path.Base(r.URL.Path) == "nodes":
				items = []string{`{"metadata":{"name":"h1","labels":{"laptop":"yes"}}}`, nodeH4("")}
			case path.Base(r.URL.Path) == "poddisruptionbudgets":
				items = []string{`{"metadata":{"namespace":"shop"},"spec":{"selector":{"matchLabels":{"k8s-app":"guarded"}}}}`}
			}
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"items":[%s]}`, strings.Join(items, ","))
		}))
		defer api.Close()
		nodes, err := New(&rest.Config{Host: api.URL, QPS: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer nodes.Close()
		want := []FormerServer{
			{Host: "h1", Pods: "kube-system/coredns-1 (part of K3s); 1 pod that can move", CoreDNS: []string{"coredns-1"}, NeededForDNS: otherDNS == nil},
			{Host: "h2", Pods: "shop/camera-1 (no other host)"},
			{Host: "h3", Pods: "shop/cache-1 (emptyDir); shop/db-1 (unless a disruption budget opens)", ClosedBudget: true},
			{Host: "h7"},
		}
		if got, err := nodes.FormerServers(t.Context(), []string{"h1", "h2", "h3", "h7"}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v\n got %+v\nwant %+v", err, got, want)
		}
	}
}
