// Package leaving takes Suffrage off a host. It undoes what package standby has prepared, and gives K3s's units back.
//
// The contract:
//
//   - Remove restores what the manifest has, and leaves files that were changed since. It moves the
//     datastore aside, and all else that came into the data directory.
//   - Remove refuses a host that is a member of the cluster, or may be one.
//   - Beside K3s, nothing goes before nextstart.Predict has said what K3s does then. What needs the owner is refused
//     without a confirmation.
//   - No order can start a member while Remove runs.
//   - The functions that plan change nothing.
//
// These choices may look like mistakes:
//
//   - What outlasts Suffrage depends on a marker in K3s's data directory. K3s's uninstall script deletes that, but no restore
//     or playbook does.
//   - The other role's unit fails, and does not restart the present one. A playbook restarts all its agents at once, and some
//     of them may vote.
//   - A unit edits K3s's uninstall scripts, and only makes them fail. They ignore the errors of all that they call, and the
//     owner may want to remove just one unit.
//   - The package's removal gives K3s's units back, and not only its purge. dpkg purges when the program is gone.
package leaving

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/nextstart"
	"suffrage/internal/rules/distro"
)

// Host is a host that Suffrage leaves.
type Host struct {
	standby.Host
	// KeepsK3sRole lets Remove leave K3s in its present role, also as a server.
	KeepsK3sRole bool
	// EndsCluster lets Remove stop this host's member. The caller knows that there is no other member.
	EndsCluster bool
	// Confirmed is the departure that the owner has confirmed, or nil.
	Confirmed *Departure
	// Fleet is nil if the other hosts cannot be asked.
	Fleet Fleet
	// Warn gets each line of Remove that the owner has to read, without WarningPrefix. It may be nil.
	Warn func(warning string)
}

// WarningPrefix begins a warning in a list of changes.
const WarningPrefix = "warning: "

// planWarning returns an action that only warns.
func (h Host) planWarning(format string, values ...any) manifest.Action {
	warning := fmt.Sprintf(format, values...)
	return manifest.Action{Description: WarningPrefix + warning, Apply: func(context.Context) error {
		if h.Warn != nil {
			h.Warn(warning)
		}
		return nil
	}}
}

func (h Host) warnOfEdit(file string) manifest.Action {
	return h.planWarning("%s stays, because it was changed since Suffrage wrote it.", file)
}

// Fleet asks the other hosts. One that does not answer says nothing.
type Fleet interface {
	AskAboutDatastore(context.Context) nextstart.Fleet
	// IsInOperation reports whether an open operation changes this host's role.
	IsInOperation(context.Context) bool
}

// The units of Suffrage that a removal stops.
var (
	agentUnit      = services.Agent.Name()
	controllerUnit = services.Controller.Name()
	addressUnit    = services.Address.Name()
	memberUnit     = distro.Etcd.ServerUnit
)

func (h Host) keepsK3sRole() bool { return h.K3s != nil && h.KeepsK3sRole }

func (h Host) underRoot(path string) string { return filepath.Join(h.Root, path) }

func (h Host) exists(file string) bool {
	_, err := os.Lstat(h.underRoot(file))
	return !errors.Is(err, fs.ErrNotExist)
}
