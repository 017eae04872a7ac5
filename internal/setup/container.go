package setup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/internal/apiserver"
	"suffrage/internal/container"
	"suffrage/internal/standby"
	"suffrage/membership/host"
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

// checkEntryPointRestores refuses in a container whose entry point could not keep K3s down during a restore.
func checkEntryPointRestores(ctx context.Context) error {
	if !container.Inside() {
		return nil
	}
	if err := container.Here.CheckCanRestore(ctx); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}

// containerStartTimeout is how long init and join wait for K3s. They follow 'docker compose up', which does not wait.
const containerStartTimeout = 5 * time.Minute

// whyK3sIsNotReady returns "" if K3s has started, or if waiting would not help.
func (e *installer) whyK3sIsNotReady(ctx context.Context) string {
	if _, err := e.finder.systemd.File(ctx, host.Systemd{Name: authorityUnit}); err != nil {
		return "the two containers are not connected yet (docker compose logs says more)"
	}
	k, err := e.finder.find(ctx)
	if err != nil || k != nil && !k.server {
		return ""
	}
	if k == nil || k.readMembers(ctx) != nil {
		return "K3s's etcd does not answer yet (journalctl -u k3s says more)"
	}
	if !e.runsAPIServer(ctx, k) {
		return ""
	}
	admin, err := adminConfig(k.dirs)
	if err == nil {
		_, err = apiserver.Version(ctx, admin)
	}
	if err != nil {
		return "K3s's API server does not answer yet (journalctl -u k3s says more)"
	}
	return ""
}

// runsAPIServer is false if K3s's settings cannot be read. Later steps report that.
func (e *installer) runsAPIServer(ctx context.Context, k *localK3s) bool {
	file, err1 := e.finder.systemd.File(ctx, host.Systemd{Name: k.unit})
	given, err2 := host.K3sUnit{Name: k.unit, UnitFile: file}.Settings(k.dirs.ConfigDir)
	disabled, err3 := given.On("disable-apiserver")
	return errors.Join(err1, err2, err3) == nil && !disabled
}

var (
	errContainerWithoutEtcd = errors.New("nothing was changed: K3s's container runs no etcd that this container can see\n" +
		"  → If K3s is still starting, wait, and run the same command again.\n" +
		"  → Otherwise start K3s with --cluster-init or --server, and share its volumes (docs/2-install/docker.md)")
	errContainerForK3s = errors.New("nothing was changed: " + forK3sFlag + " needs a host with systemd, and this is a container\n" +
		"  → Start K3s with --cluster-init or --server, and leave " + forK3sFlag + " out (docs/2-install/docker.md)")
)

var errContainerGrant = errors.New("a container can neither reboot its host nor hold the virtual IP: set that only on hosts with systemd")
