package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
)

// mayHaveWAL is also true if the datastore cannot be read.
func mayHaveWAL(dir string) bool {
	exists, err := datafence.HasWAL(dir)
	return exists || err != nil
}

// errInUse means that a process has the datastore open.
var errInUse = errors.New("a process that the unit did not start has the datastore open")

// checkDatastoreUnused returns errInUse while a process has the datastore open. It tries etcd's lock on the
// database, which ends with the process.
func checkDatastoreUnused(dir string) error {
	db := filepath.Join(dir, "member", "snap", "db")
	switch unlock, err := durable.TryLock(db); {
	case err == nil:
		unlock()
	case errors.Is(err, durable.ErrLocked):
		return newFailure(DatastoreInUse, "%w: %s: find the process with: fuser %s", errInUse, db, db)
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR):
		return fmt.Errorf("host: %w", err)
	}
	return nil
}

// moveRemovedDatastore moves the datastore aside, if there is one. The new name has the time and the member's
// ID.
func (s *Server) moveRemovedDatastore(member string) error {
	_, err := moveDatastoreAside(s.files, s.options.Datastore, "removed", member)
	return err
}

// moveDatastoreAside renames a datastore that no process uses, and returns its new path, or "" if there is none.
// The new name has the reason, the time and the member's ID.
func moveDatastoreAside(d durable.Folder, dir, why, member string) (string, error) {
	if member == "" {
		member = "unknown"
	}
	has, err := datafence.HasDatastore(dir)
	if err != nil {
		return "", err
	}
	if !has && !datafence.HasTombstone(dir) || datafence.IsSet(dir) {
		// The process that moved it may have died before that was on the disk.
		return "", durable.SyncExisting(dir, filepath.Dir(dir))
	}
	if err := checkDatastoreUnused(dir); err != nil {
		return "", err
	}
	mark := durable.AsideMark(why, time.Now()) + "-" + member
	mover := durable.Mover{
		BeforeEntry: func(name string) { d.MarkCrashPoint("move", name) },
		BeforeSync:  func() { d.MarkCrashPoint("sync", "datastore") },
	}
	d.MarkCrashPoint("move", "datastore")
	if info, err := os.Lstat(dir); err == nil && info.IsDir() {
		to := dir + "." + mark
		if err = mover.MoveAside(dir, to); err == nil {
			return to, nil
		}
		if !errors.Is(err, unix.EBUSY) && !errors.Is(err, unix.EXDEV) { // a mount point
			return "", fmt.Errorf("host: move the datastore aside: %w", err)
		}
	}
	// The directory is a mount point or a link, so the datastore can move only within it. member/ moves last, so
	// that a retry after a crash still finds the datastore. K3s's files move too: with a tombstone K3s would try to
	// move the directory, which fails for a mount point.
	to := filepath.Join(dir, mark)
	mover.Entries = slices.Concat(datafence.K3sFiles, []string{"member"})
	if err := mover.MoveAside(dir, to); err != nil {
		return to, fmt.Errorf("host: move the datastore aside: %w", err)
	}
	return to, nil
}

// PutAside moves a datastore aside without an order. It returns the new path, or "" if there is no datastore. It
// deletes nothing.
func PutAside(datastore string) (string, error) {
	return moveDatastoreAside(durable.Folder{}, datastore, "removed", "")
}
