package k3sconfig

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/k3s/k3scarry"
)

func clusterWide(t *testing.T, flags, config string, environment ...string) map[string]string {
	t.Helper()
	u := Unit{Name: "k3s.service", Root: t.TempDir(), Program: strings.Fields("k3s server " + flags), Environment: environment}
	if err := os.WriteFile(filepath.Join(u.Root, "config.yaml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := u.Settings("/config.yaml.d")
	if err != nil {
		t.Fatal(err)
	}
	return s.ClusterWide()
}

func TestClusterWideSettings(t *testing.T) {
	for _, tt := range []struct{ server, standby, differs string }{
		{"--disable traefik --secrets-encryption --cluster-cidr 10.60.0.0/16", "", "cluster-cidr disable secrets-encryption"},
		{"--disable traefik,coredns --disable=servicelb", "disable: [servicelb, coredns, traefik]", ""},
		{"--disable traefik,coredns", "disable: traefik", "disable"},
		{"", "disable: coredns", "disable"},
		{"--secrets-encryption", "secrets-encryption: yes", ""},
		{"--flannel-backend vxlan --embedded-registry=false", "", ""},
		{"--cluster-cidr 10.42.0.0/16,fd00::/56", "cluster-cidr: fd00::/56,10.42.0.0/16", "cluster-cidr"},
		{"--node-ip 10.0.0.1 --token a --disable-apiserver", "node-ip: 10.0.0.2", ""},
		{"--kube-apiserver-arg=--oidc-client-id=a --etcd-s3", "", "etcd-s3 kube-apiserver-arg=oidc-client-id"},
		{"--kube-apiserver-arg --oidc-client-id=a", "", "kube-apiserver-arg=oidc-client-id"},
		{"--etcd-arg listen-metrics-urls=a", "etcd-arg: [listen-metrics-urls=b, log-level=warn]", ""},
		{"--agent-token a", "agent-token-file: /a", ""},
	} {
		keys := k3scarry.DifferingSettings(clusterWide(t, "", tt.standby), []map[string]string{clusterWide(t, tt.server, "")})
		if got := strings.Join(keys, " "); got != tt.differs {
			t.Errorf("%q beside %q: %q differ, want %q", tt.standby, tt.server, got, tt.differs)
		}
	}
}

func TestClusterWideSettingsHaveNoSecrets(t *testing.T) {
	got := clusterWide(t, "--token secret --etcd-s3 --etcd-s3-secret-key secret", "etcd-arg: auth-token=secret", "K3S_AGENT_TOKEN=secret")
	if want := map[string]string{"agent-token": "set", "etcd-s3": "set", "etcd-arg=auth-token": "set"}; !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
