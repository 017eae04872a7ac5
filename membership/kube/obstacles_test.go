package kube

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"suffrage/membership"
)

func TestObstaclesAreForeseen(t *testing.T) {
	const (
		server = `{"metadata":{"name":"h3","labels":{"node-role.kubernetes.io/etcd":"true"},
			"annotations":{"etcd.k3s.cattle.io/node-name":"h3-1","etcd.k3s.cattle.io/node-address":"192.0.2.3"}}}`
		renamed = `{"metadata":{"name":"attic"},"status":{"addresses":[{"type":"InternalIP","address":"192.0.2.3"}]}}`
	)
	member := &membership.Member{Name: "h3-1", PeerURLs: []string{"https://192.0.2.3:2380"}}
	for _, tt := range []struct {
		why, node, forbidden, want string
		leaving                    *membership.Member
		drains                     bool
	}{
		{why: "all is well", node: server, leaving: member, drains: true},
		{why: "no eviction", node: server, leaving: member, drains: true, forbidden: "create pods/eviction", want: "lacks the permission to evict pods: run on a server: sudo suffrage init"},
		{why: "no eviction is needed", node: server, leaving: member, forbidden: "create pods/eviction"},
		{why: "no patch", node: server, leaving: member, forbidden: "patch nodes/", want: "lacks the permission to change Nodes"},
		{why: "another name", node: renamed, leaving: member, want: "its Node is called attic"},
		{why: "no Node", leaving: member, want: "it has no Node"},
		{why: "a step down needs no Node", drains: true},
		{why: "another member", node: server, leaving: &membership.Member{Name: "h3-2"}, want: "K3s would remove nothing"},
	} {
		t.Run(tt.why, func(t *testing.T) {
			api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				var review struct {
					Spec struct{ ResourceAttributes map[string]string }
				}
				switch {
				case r.URL.Path == "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews" && json.NewDecoder(r.Body).Decode(&review) == nil:
					a := review.Spec.ResourceAttributes
					fmt.Fprintf(w, `{"status":{"allowed":%t}}`, a["verb"]+" "+a["resource"]+"/"+a["subresource"] != tt.forbidden)
				case r.Method != http.MethodGet:
					t.Errorf("%s %s changes something", r.Method, r.URL)
				case r.URL.Query().Has("fieldSelector") && tt.node != server:
					fmt.Fprint(w, `{"items":[]}`)
				default:
					fmt.Fprintf(w, `{"items":[%s]}`, tt.node)
				}
			}))
			defer api.Close()
			nodes, err := New(&rest.Config{Host: api.URL, QPS: -1})
			if err != nil {
				t.Fatal(err)
			}
			defer nodes.Close()
			got := nodes.Obstacles(t.Context(), membership.Host{Name: "h3", Address: "192.0.2.3"}, tt.leaving, tt.drains)
			if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
