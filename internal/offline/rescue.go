package offline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"suffrage/snapshots"
)

// Rescue saves a snapshot of a stopped member's datastore in dir, as snapshots.Copy does, but with every
// entry of its log. The etcd that wrote the datastore can read the snapshot.
//
// The member may have the last copy of the data. So if its log cannot be replayed, Rescue warns and
// saves the database alone.
func Rescue(ctx context.Context, dataDir, host, dir string, warn func(string)) (snapshots.Saved, error) {
	work := filepath.Join(dir, "replay.copy")
	if err := errors.Join(os.RemoveAll(work), os.MkdirAll(work, 0o700)); err != nil {
		return snapshots.Saved{}, err
	}
	defer os.RemoveAll(work)
	err := replayInOwnVersion(ctx, dataDir, work)
	if err == nil {
		var saved snapshots.Saved
		if saved, err = snapshots.Copy(ctx, work, host, dir); err == nil {
			return saved, nil
		}
	}
	if ctx.Err() != nil {
		return snapshots.Saved{}, context.Cause(ctx)
	}
	warn(fmt.Sprintf("warning: etcd's log cannot be replayed (%v). The database alone is used. If etcd crashed, its last writes may be missing.", err))
	if err := os.RemoveAll(work); err != nil { // the disk may be full
		return snapshots.Saved{}, err
	}
	return snapshots.Copy(ctx, dataDir, host, dir)
}

// replayInOwnVersion makes a copy that has applied its whole log, and keeps the original's version of etcd.
func replayInOwnVersion(ctx context.Context, dataDir, to string) error {
	if err := copyMember(dataDir, to); err != nil {
		return err
	}
	v, err := clusterVersion(to)
	if err != nil {
		return err
	}
	if v != nil && v.LessThan(version.V3_6) { // its log can have requests that end this process
		return fmt.Errorf("etcd %d.%d wrote it", v.Major, v.Minor)
	}
	if err := replay(ctx, to); err != nil || v == nil || !v.Equal(version.V3_6) {
		return err
	}
	return downgrade(to)
}

// clusterVersion is nil if the cluster has never run.
func clusterVersion(dir string) (v *semver.Version, err error) {
	defer catch(&err)
	be := backend.NewDefaultBackend(quiet(), filepath.Join(dir, "member", "snap", "db"))
	defer be.Close()
	return schema.NewMembershipBackend(quiet(), be).ClusterVersionFromBackend(), nil
}
