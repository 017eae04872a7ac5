package mover

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"suffrage/internal/fleet"
	"suffrage/internal/host/container"
)

// errMoveWithContainers is the same on all hosts, so that none sends the owner to another.
func errMoveWithContainers(hosts ...string) error {
	return fmt.Errorf("nothing was changed: a move needs systemd on all hosts, and K3s runs in a container on %s\n"+
		"  → Votes also move while K3s keeps its own etcd. For that you need no move.\n"+
		"  → To move anyway, first take those hosts out of the fleet: see docs/2-install/docker.md#leave\n"+
		"  → If the command waits on other hosts, stop it there with Ctrl-C", strings.Join(hosts, ", "))
}

// checkNoContainers refuses if an agent reports that it runs in a container. The move itself waits for a host that is
// silent.
func (m *mover) checkNoContainers(ctx context.Context) error {
	if !m.s.Distro().Embedded { // only such a fleet takes containers
		return nil
	}
	f, err := fleet.OpenOrDelegate(m.s.Path, nil)
	if err != nil {
		return nil // the move's own checks report that to all hosts
	}
	defer f.Close()
	defer m.progress.IfSlow("Asking the other hosts how they run K3s")()
	return refuseContainers(m.run.Hosts, func(host string) string {
		ctx, cancel := f.Limit(ctx)
		defer cancel()
		report, err := f.Agents.Pull(ctx, host, math.MaxInt64) // no samples
		if err != nil {
			return ""
		}
		return report.Facts.System.OS
	})
}

func refuseContainers(hosts []string, systemOf func(host string) string) error {
	found := make([]string, len(hosts))
	var all sync.WaitGroup
	for i, host := range hosts {
		all.Go(func() {
			if systemOf(host) == container.OS {
				found[i] = host
			}
		})
	}
	all.Wait()
	if found = slices.DeleteFunc(found, func(host string) bool { return host == "" }); len(found) > 0 {
		return errMoveWithContainers(found...)
	}
	return nil
}
