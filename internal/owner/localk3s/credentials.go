package localk3s

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/durable"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// AccessTimeout is how long Kubernetes may take to know new rules.
const AccessTimeout = 30 * time.Second

// AdminConfig returns the credentials of K3s's own administrator on a server.
func AdminConfig(k distro.Paths) (*rest.Config, error) {
	return apiserver.Config{Kubeconfig: filepath.Join(k.DataDir, "server", "cred", "admin.kubeconfig")}.Server()
}

// NodeConfig returns credentials that may change this host's Node at any API server of the fleet: the administrator's
// on a server, and otherwise the kubelet's. It returns nil if the host has neither, and so has no Node yet.
func NodeConfig(s settings.Settings) (*rest.Config, error) {
	if IsServer(s) {
		return s.Kubernetes.AsAdmin(AdminKubeconfig(s))
	}
	file := filepath.Join(s.K3s.DataDir, "agent", "client-kubelet")
	if !durable.Exists(file + ".crt") {
		return nil, nil
	}
	cert, certErr := os.ReadFile(file + ".crt")
	key, keyErr := os.ReadFile(file + ".key")
	if err := errors.Join(certErr, keyErr); err != nil {
		return nil, err
	}
	return s.Kubernetes.ServerAs(cert, key)
}

// AdminKubeconfig returns the path of the kubeconfig of K3s's administrator. Only servers have it.
func AdminKubeconfig(s settings.Settings) string {
	return filepath.Join(s.K3s.DataDir, "server", "cred", "admin.kubeconfig")
}

// TokenFile returns the path at which a K3s server keeps the cluster's token.
func TokenFile(s settings.Settings) string { return filepath.Join(s.K3s.DataDir, "server", "token") }

// IsServer reports whether K3s runs here as a server, or is about to.
func IsServer(s settings.Settings) bool {
	return s.Distro().Embedded && host.Fenced(s.Data) == nil && durable.Exists(AdminKubeconfig(s))
}
