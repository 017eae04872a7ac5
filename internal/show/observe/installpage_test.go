package observe

import "testing"

func TestInstallPageFitsTheCluster(t *testing.T) {
	for k3s, want := range map[bool]string{true: "docs/2-install/k3s.md", false: "docs/6-other/your-etcd.md"} {
		if got := (Report{k3s: k3s}).InstallPage(); got != want {
			t.Errorf("with K3s %t: %s, want %s", k3s, got, want)
		}
	}
}
