// Package leaving takes Suffrage off a host. It undoes what package standby has prepared, and gives K3s's units back.
//
// The contract:
//
//   - Remove restores what the manifest has, and leaves files that were changed since. It moves the
//     datastore aside, and all else that came into the data directory.
//   - Remove refuses a host that is a member of the cluster, or may be one.
//   - No order can start a member while Remove runs.
//   - The functions that plan change nothing.
package leaving

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/rules/distro"
)

// Host is a host that Suffrage leaves.
type Host struct {
	standby.Host
	// KeepsK3sRole lets Remove leave K3s in its present role, also as a server.
	KeepsK3sRole bool
	// EndsCluster lets Remove stop this host's member. The caller knows that there is no other member.
	EndsCluster bool
}

// The units of Suffrage that a removal stops.
var (
	agentUnit      = services.Agent.Name()
	controllerUnit = services.Controller.Name()
	addressUnit    = services.Address.Name()
	memberUnit     = distro.Etcd.ServerUnit
)

func (h Host) keepsK3sRole() bool { return h.K3s != nil && h.KeepsK3sRole }

// findRole returns the role in which K3s goes on. It is zero without K3s's embedded etcd.
func (h Host) findRole(ctx context.Context) (standby.K3sRole, error) {
	if h.K3s == nil {
		return standby.K3sRole{}, nil
	}
	s, err := h.ReadK3sState(ctx)
	if !h.KeepsK3sRole {
		return h.AgentRole(s), err
	}
	return h.PresentRole(s), err
}

func (h Host) underRoot(path string) string { return filepath.Join(h.Root, path) }

func (h Host) exists(file string) bool {
	_, err := os.Lstat(h.underRoot(file))
	return !errors.Is(err, fs.ErrNotExist)
}
