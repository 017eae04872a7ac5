package install

import (
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/membership/host"
)

// containerStartTimeout is how long init and join wait for K3s. They follow 'docker compose up', which does not wait.
const containerStartTimeout = 5 * time.Minute

// whyK3sIsNotReady returns "" if K3s has started, or if waiting would not help.
func (e *Installer) whyK3sIsNotReady(ctx context.Context) string {
	if _, err := e.Finder.Systemd.File(ctx, host.Systemd{Name: machine.AuthorityUnit}); err != nil {
		return fmt.Sprintf("the two containers are not connected yet (%s says more)", advice.Run("docker compose logs"))
	}
	k, err := e.Finder.Find(ctx)
	if err != nil || k != nil && !k.RunsEtcd {
		return ""
	}
	if k == nil || k.ReadMembers(ctx) != nil {
		return fmt.Sprintf("K3s's etcd does not answer yet (%s says more)", advice.Run("journalctl -u k3s"))
	}
	if !e.runsAPIServer(ctx, k) {
		return ""
	}
	admin, err := localk3s.AdminConfig(k.Dirs)
	if err == nil {
		_, err = apiserver.Version(ctx, admin)
	}
	if err != nil {
		return fmt.Sprintf("K3s's API server does not answer yet (%s says more)", advice.Run("journalctl -u k3s"))
	}
	return ""
}

// runsAPIServer is false if K3s's settings cannot be read. Later steps report that.
func (e *Installer) runsAPIServer(ctx context.Context, k *localk3s.Installation) bool {
	unit, err1 := services.ReadK3sUnit(ctx, e.Finder.Systemd, k.Unit)
	given, err2 := unit.Settings(k.Dirs.ConfigDir)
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
