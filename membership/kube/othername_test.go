package kube

import (
	"net/netip"
	"strings"
	"testing"
)

func TestDrainRefusesANodeOfAnotherName(t *testing.T) {
	for _, tt := range []struct{ host, node, kind, address, want string }{
		{"h5", "attic", "InternalIP", "10.0.0.5", "Node attic has its address"},
		{"h5", "h5.home.example", "InternalIP", "192.168.1.5", "kubectl drain --ignore-daemonsets h5.home.example"},
		{"h5.home.example", "h5", "InternalIP", "192.168.1.5", "Node h5 has its name"},
		{"h5", "h50", "InternalIP", "10.0.0.50", ""},
		{"h5", "behind-it", "ExternalIP", "10.0.0.5", ""},
	} {
		c := &fakeCluster{nodes: `{"metadata":{"name":"` + tt.node + `"},"status":{"addresses":[{"type":"` + tt.kind + `","address":"` + tt.address + `"}]}}`}
		told := ""
		d := Drainer{Nodes: c.connect(t), Address: netip.MustParseAddr("10.0.0.5")}
		err := d.Drain(t.Context(), tt.host, "down-1", func(s string) { told += s })
		switch {
		case tt.want == "" && (err != nil || !strings.Contains(told, "has no Node")):
			t.Errorf("%+v: %v, and it says %q", tt, err, told)
		case tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want) || told != ""):
			t.Errorf("%+v: %v, and it says %q", tt, err, told)
		}
	}
}
