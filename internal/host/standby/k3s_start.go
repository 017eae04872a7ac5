package standby

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"suffrage/internal/base/datafence"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// K3s's installers leave cluster-init on the first server. K3s ignores it if the server has a
// datastore, or a server to join (shouldBootstrapLoad in pkg/cluster). With neither, K3s starts a
// new cluster, also without cluster-init. So Suffrage leaves the flag where it is. One drop-in names
// a server to join, and another one checks each start without a datastore.

// StartDropIn is the drop-in of K3s's server that calls BeforeStart.
const StartDropIn = "suffrage-start.conf"

// BeforeStart refuses a start with which K3s's server would found a second cluster. While a swap takes
// this host's vote, it also refuses one with which the server would join again.
//
// It moves the datastore of a removed member aside, so the caller must know that Suffrage did not remove that member.
// K3s would move it too, but only after it has tried to validate its token. If that has failed, K3s then starts a new
// cluster (Register and Start in pkg/etcd).
func (h Host) BeforeStart(ctx context.Context) error {
	if d, s := h.findMovedDatastore(ctx); d != nil {
		return h.checkMovedStart(d, s)
	}
	removed := datafence.HasTombstone(h.underRoot(h.Datastore))
	if h.isDir(datafence.WALDir(h.Datastore)) && !removed {
		return nil
	}
	if err := host.CheckStoredSwap(h.underRoot(h.Data)); err != nil {
		return fmt.Errorf("K3s on %s has no usable datastore: %w", h.Entry.Name, err)
	}
	s, err := h.K3sServerSettings(ctx)
	if err != nil {
		return fmt.Errorf("K3s on %s has no usable datastore, and its settings cannot be read: %w", h.Entry.Name, err)
	}
	if lacks := h.CheckK3sCanJoin(s); len(lacks) > 0 {
		return h.refuseFounding(ctx, lacks[0])
	}
	if !removed {
		return nil
	}
	_, err = host.PutAside(h.underRoot(h.Datastore))
	return err
}

// CheckK3sCanJoin returns what K3s's server lacks to join a cluster. Without a datastore it then founds one.
func (h Host) CheckK3sCanJoin(s k3sconfig.Settings) []Check {
	if s.Last("server").Value == "" {
		return []Check{{Found: "it names no server to join", Help: h.serverSettingHelp(s)}}
	}
	return h.checkK3sToken(s)
}

// HasUsableDatastore reports whether K3s's server would start with a datastore, wherever its settings put that.
func (h Host) HasUsableDatastore(ctx context.Context) bool {
	if d, _ := h.findMovedDatastore(ctx); d != nil {
		return h.isIntact(d)
	}
	return datafence.IsUsableByK3s(h.underRoot(h.Datastore))
}

// CheckMovedDatastore refuses a start with which a setting would lead K3s away from its datastore. The drop-in
// skips BeforeStart while the usual place has data, so this runs before every start. It returns the data directory
// that etcd will use. If it cannot read the settings, it allows the start.
func (h Host) CheckMovedDatastore(ctx context.Context) (etcdDir string, err error) {
	if d, s := h.findMovedDatastore(ctx); d != nil {
		return d.etcdDir, h.checkMovedStart(d, s)
	}
	return h.Datastore, nil
}

// TryStart applies the conditions of Suffrage's drop-ins to a K3s server whose member runs. It refuses if they
// would not take that server for a voter at its next start. It changes nothing.
func (h Host) TryStart(ctx context.Context) error {
	if d, _ := h.findMovedDatastore(ctx); d != nil {
		return d.explainMove(h.Root)
	}
	if host.Fenced(h.underRoot(h.Data)) != nil {
		return fmt.Errorf("%s is left from an earlier fleet, and would keep K3s's server from starting: move that file away", filepath.Join(h.Data, "fence.json"))
	}
	if wal := datafence.WALDir(h.Datastore); !h.isDir(wal) {
		return fmt.Errorf("K3s runs etcd, but its log is not in %s: look for wal-dir and data-dir in K3s's etcd-arg, and for member.data_dir in Suffrage's settings (%s)", wal, datastorePage)
	}
	return nil
}

// ChecksStart reports whether systemd calls BeforeStart for this unit.
func ChecksStart(u k3sconfig.Unit) bool {
	return slices.ContainsFunc(u.DropIns, func(file string) bool { return path.Base(file) == StartDropIn })
}
