package kube

import (
	"slices"
	"testing"

	"suffrage/membership"
)

func TestUncordonRestored(t *testing.T) {
	for _, tt := range []struct {
		name, mark string
		lifted     bool
	}{
		{"in maintenance", "20260301t120000-h3", true},
		{"cordoned by the owner", "", false},
		{"an etcd-only server", membership.CordonEtcdOnly, true},
	} {
		c := &fakeCluster{nodes: `{"metadata":{"name":"h1"}}`, cordoned: true, mark: tt.mark}
		hosts, err := c.connect(t).UncordonRestored(t.Context())
		if err != nil || c.cordoned == tt.lifted || slices.Equal(hosts, []string{"h3"}) != tt.lifted || tt.lifted && c.mark != "" {
			t.Errorf("%s: cordoned %t with the mark %q; it names %v; %v", tt.name, c.cordoned, c.mark, hosts, err)
		}
	}
}
