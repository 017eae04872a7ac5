package offline

import (
	"cmp"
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
// The member may have the last copy of the data. So if its log is damaged, Rescue warns and saves the
// database alone. Any other failure, such as a full disk, is an error: after a repair the log's writes can be saved.
func Rescue(ctx context.Context, dataDir, host, dir string, warn func(string)) (snapshots.Saved, error) {
	work := filepath.Join(dir, "replay.copy")
	if err := errors.Join(os.RemoveAll(work), os.MkdirAll(work, 0o700)); err != nil {
		return snapshots.Saved{}, err
	}
	defer os.RemoveAll(work)
	err := copyWithLog(ctx, dataDir, work)
	switch {
	case err == nil:
		return snapshots.Copy(ctx, work, host, dir)
	case ctx.Err() != nil:
		return snapshots.Saved{}, context.Cause(ctx)
	case !errors.As(err, new(damagedLogError)):
		return snapshots.Saved{}, fmt.Errorf("replay etcd's log in %s: %w", dataDir, err)
	}
	warn(fmt.Sprintf("warning: etcd's log cannot be replayed (%v). The database alone is used. If etcd crashed, its last writes may be missing.", err))
	if err := os.RemoveAll(work); err != nil { // the disk may be full
		return snapshots.Saved{}, err
	}
	return snapshots.Copy(ctx, dataDir, host, dir)
}

// damagedLogError means that the files of a log can be opened, and that their content cannot be replayed.
type damagedLogError string

func (e damagedLogError) Error() string { return string(e) }

// checkLogOpens fails if a file of the log cannot be opened, as without the permission or its disk.
func checkLogOpens(dataDir string) error {
	entries, err := os.ReadDir(walDir(dataDir))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".wal" {
			continue
		}
		f, err := os.Open(filepath.Join(walDir(dataDir), e.Name()))
		if err != nil {
			return err
		}
		f.Close()
	}
	return nil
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
		return cmp.Or[error](checkLogOpens(dataDir), damagedLogError(facts.LogProblem))
	}
	return db.Truncate(facts.Size - sha256.Size)
}
