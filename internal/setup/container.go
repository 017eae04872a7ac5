package setup

import (
	"errors"

	"suffrage/internal/container"
	"suffrage/internal/standby"
)

// hostManager starts this host's services.
type hostManager interface {
	serviceManager
	standby.Systemd
}

// localManager returns systemd, or what takes its place in a container.
func localManager() hostManager {
	if container.Inside() {
		return container.Here
	}
	return standby.Bus("")
}

var (
	errContainerWithoutEtcd = errors.New("nothing was changed: K3s's container runs no etcd that this container can see\n" +
		"  → If K3s is still starting, wait, and run the same command again.\n" +
		"  → Otherwise start K3s with --cluster-init or K3S_URL, and share its volumes (docs/docker.md)")
	errContainerForK3s = errors.New("nothing was changed: " + forK3sFlag + " needs a host with systemd, and this is a container\n" +
		"  → Start K3s with --cluster-init or K3S_URL, and leave " + forK3sFlag + " out (docs/docker.md)")
	errContainerGrant = errors.New("a container can neither reboot its host nor hold the virtual IP: set that only on hosts with systemd")
	errNeedsSystemd   = errors.New("nothing was changed: this command needs a host with systemd, and this is a container: see docs/docker.md")
)
