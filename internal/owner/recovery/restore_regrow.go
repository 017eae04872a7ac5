package recovery

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/owner/unfinished"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// RegrowTo returns the permission that a restore gives the controller to grow to this number of voters. restored is
// the host of the restore.
func RegrowTo(voters int, restored string, at time.Time) etcd.Said[int] {
	return etcd.Said[int]{Value: voters, By: "the restore on " + restored, At: at}
}

// startRegrow lets the controller give votes to the hosts that join. K3s's servers join by themselves.
func (r *restorer) startRegrow(ctx context.Context, f *fleet.Client) error {
	if r.state.Voters <= 1 {
		return nil
	}
	return f.Call(ctx, func(ctx context.Context) error {
		return etcd.StartRegrow(ctx, f.KV, RegrowTo(r.state.Voters, r.state.Host, time.Now().UTC()))
	})
}

// MadeByRestore reports whether Restore made a cluster. After a reset by hand the owner gives the votes back.
func MadeByRestore(c *host.Cluster) bool {
	return c != nil && c.By == host.ByReset && strings.HasSuffix(filepath.Dir(c.From), unfinished.RestoreDirSuffix)
}
