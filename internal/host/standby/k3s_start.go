package standby

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/membership/host"
)

// K3s's installers leave cluster-init on the first server. K3s ignores it if the server has a
// datastore, or a server to join (shouldBootstrapLoad in pkg/cluster). With neither, K3s starts a
// new cluster, also without cluster-init. So Suffrage leaves the flag where it is. One drop-in names
// a server to join, and another one checks each start without a datastore.

// startDropIn is the drop-in of K3s's server that calls BeforeStart.
const startDropIn = "suffrage-start.conf"

// BeforeStart refuses a start with which K3s's server would found a second cluster. While a swap takes
// this host's vote, it also refuses one with which the server would join again.
//
// It moves the datastore of a removed member aside. K3s would do that too, but only after it has
// tried to reach its server. If that one does not answer, K3s then starts a new cluster (Register and
// Start in pkg/etcd).
func (h Host) BeforeStart(ctx context.Context) error {
	_, err := os.Lstat(h.underRoot(filepath.Join(h.Datastore, "tombstone")))
	removed := err == nil
	if wal, err := os.Stat(h.underRoot(filepath.Join(h.Datastore, "member", "wal"))); err == nil && wal.IsDir() && !removed {
		return nil
	}
	if err := host.CheckStoredSwap(h.underRoot(h.Data)); err != nil {
		return fmt.Errorf("K3s on %s has no usable datastore: %w", h.Entry.Name, err)
	}
	s, err := h.K3sServerSettings(ctx)
	if err != nil {
		return fmt.Errorf("K3s on %s has no usable datastore, and its settings cannot be read: %w", h.Entry.Name, err)
	}
	lacks := h.checkK3sToken(s)
	if s.Last("server").Value == "" {
		lacks = []Check{{Found: "it names no server to join", Help: h.serverSettingHelp(s)}}
	}
	if len(lacks) > 0 {
		return advice.Errorf("K3s on %s has no usable datastore, and would start a second cluster: %s\n  → set %s\n  → to start a new cluster on purpose, first run: %s",
			h.Entry.Name, lacks[0].Found, lacks[0].Help, advice.Sudo("suffrage leave"))
	}
	if !removed {
		return nil
	}
	_, err = host.PutAside(h.underRoot(h.Datastore))
	return err
}

// ChecksStart reports whether systemd calls BeforeStart for this unit.
func ChecksStart(u host.K3sUnit) bool {
	return slices.ContainsFunc(u.DropIns, func(file string) bool { return path.Base(file) == startDropIn })
}
