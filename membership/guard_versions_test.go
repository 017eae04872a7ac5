package membership

import "testing"

// A K3s is safe if its etcd is. The pairs are from K3s's release notes and its go.mod.
func TestSafeK3s(t *testing.T) {
	for _, tt := range []struct{ k3s, etcd, want string }{
		{"v1.30.0+k3s1", "3.5.9", "v1.30.12+k3s1"},
		{"v1.30.11+k3s1", "3.5.19", "v1.30.12+k3s1"},
		{"v1.30.12+k3s1", "3.5.21", ""},
		{"v1.31.7+k3s1", "3.5.19", "v1.31.8+k3s1"},
		{"v1.31.8+k3s1", "3.5.21", ""},
		{"v1.32.3+k3s1", "3.5.19", "v1.32.4+k3s1"},
		{"v1.32.4+k3s1", "3.5.21", ""},
		{"v1.33.0+k3s1", "3.5.21", ""},
		{"v1.34.1+k3s1", "3.6.4", "v1.34.2+k3s1"},
		{"v1.34.2+k3s1", "3.6.5", ""},
		{"v1.35.0+k3s1", "3.6.6", ""},
		{"v1.36.0+k3s1", "3.6.7", ""},
	} {
		if got := SafeK3s(tt.k3s); got != tt.want {
			t.Errorf("%s is safe from %q, want %q", tt.k3s, got, tt.want)
		}
		if got, want := K3sFault(tt.k3s), string(findEtcdFault(tt.etcd)); got != want {
			t.Errorf("%s has the fault %q, but its etcd %s has %q", tt.k3s, got, tt.etcd, want)
		}
	}
}
