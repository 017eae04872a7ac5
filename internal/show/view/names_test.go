package view

import (
	"slices"
	"testing"
)

func TestShortNames(t *testing.T) {
	for _, test := range []struct {
		why         string
		names, want []string
	}{
		{"short ones stay", []string{"n1", "k3s-1-2de3a935"}, []string{"n1", "k3s-1-2de3a935"}},
		{"K3s appends a hash to the Node's name", []string{"k3s-server-01-2de3a935", "k3s-server-02-8337dbce"}, []string{"k3s-server-01", "k3s-server-02"}},
		{"two members of one Node", []string{"k3s-server-01-2de3a935", "k3s-server-01-8337dbce"}, []string{"…er-01-2de3a935", "…er-01-8337dbce"}},
		{"names with a domain", []string{"ip-10-0-12-34.eu-central-1.compute.internal", "ip-10-0-12-35.eu-central-1.compute.internal"}, []string{"ip-10-0-12-34", "ip-10-0-12-35"}},
		{"one host in two domains", []string{"etcd.berlin.example.org", "etcd.hamburg.example.org"}, []string{"etcd.berlin.ex…", "etcd.hamburg.e…"}},
		{"a number at the end", []string{"control-plane-node-1", "control-plane-node-2"}, []string{"…l-plane-node-1", "…l-plane-node-2"}},
		{"only one member", []string{"control-plane-node-1"}, []string{"control-plane-…"}},
		{"twice the same name", []string{"control-plane-node-1", "control-plane-node-1"}, []string{"control-plane-…", "control-plane-…"}},
		{"no text for a terminal", []string{"a\x1b[31mb\nc"}, []string{"a [31mb c"}},
	} {
		got := ShortNames(test.names)
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %q, want %q", test.why, got, test.want)
		}
		for _, n := range got {
			if len([]rune(n)) > nameWidth {
				t.Errorf("%s: %q is too long", test.why, n)
			}
		}
	}
}
