package offline

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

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
	err := copyWithLog(ctx, dataDir, work)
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

// copyWithLog writes a database with all that is in the member's log into another data directory.
func copyWithLog(ctx context.Context, dataDir, to string) error {
	snap := filepath.Join(to, "member", "snap")
	if err := os.MkdirAll(snap, 0o700); err != nil {
		return err
	}
	db, err := os.Create(filepath.Join(snap, "db"))
	if err != nil {
		return err
	}
	defer db.Close()
	facts, err := snapshots.Unpack(ctx, filepath.Join(dataDir, "member"), db, to)
	switch {
	case err != nil:
		return err
	case facts.Entry != "snap/db":
		return fmt.Errorf("%s has no regular file member/snap/db", dataDir)
	case facts.LogProblem != "":
		return errors.New(facts.LogProblem)
	}
	return db.Truncate(facts.Size - sha256.Size)
}
