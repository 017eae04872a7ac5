package standby

import (
	"context"
	"errors"

	"suffrage/internal/host/services"
)

// Container is the service manager of a host whose K3s runs in a container. Such a host has no unit files, and
// sees neither K3s's program nor its processes.
type Container interface {
	services.Manager
	// K3sVersion returns what K3s prints for --version.
	K3sVersion(ctx context.Context) (string, error)
	// K3sHasFlag is host.K3sHasFlag for that K3s.
	K3sHasFlag(ctx context.Context, flag string) (bool, error)
}

// inContainer reports whether K3s runs in a container, without systemd.
func (h Host) inContainer() bool {
	_, is := h.Systemd.(Container)
	return is
}

// containerK3s stands for the path of K3s in messages.
const containerK3s = "the K3s in the container"

// askContainerRelease asks the K3s in the container for its version.
func askContainerRelease(ctx context.Context, c Container) (release, error) {
	said, err := c.K3sVersion(ctx)
	if err != nil {
		return release{}, err
	}
	return parseRelease(containerK3s, []byte(said))
}

var errLeaveContainer = errors.New("nothing was changed: without the fence this container could start K3s in the wrong role, so it leaves by its Compose file: see docs/2-install/docker.md")
