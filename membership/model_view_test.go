package membership

import "testing"

func TestNodeOfMember(t *testing.T) {
	for member, want := range map[string]string{
		"k3s-server-01-2de3a935": "k3s-server-01", "etcd-1": "etcd-1", "-2de3a935": "-2de3a935", "": "",
	} {
		if got := NodeOfMember(member); got != want {
			t.Errorf("%q is named after %q, want %q", member, got, want)
		}
	}
}
