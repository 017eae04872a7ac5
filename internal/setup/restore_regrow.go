package setup

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// RegrowTo is the permission that a restore gives the controller: to grow to so many voters.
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
	return c != nil && c.By == host.ByReset && strings.HasSuffix(filepath.Dir(c.From), restoreDirSuffix)
}

// HasRegrow is admission.RegrowRegister's.
func (r etcdRegister) HasRegrow(ctx context.Context) (has bool, err error) {
	err = r.use(func(c *clientv3.Client) error {
		p, err := etcd.LoadPolicy(ctx, c)
		has = p.Regrow != nil
		return err
	})
	return has, err
}

// describeRegrow says how a restored fleet gets its voters.
func describeRegrow(voters int) string {
	return view.Wrap(fmt.Sprintf("The restored fleet grows to %d voters, in every mode. The controller adds two whenever two more hosts have joined.", voters), "")
}
