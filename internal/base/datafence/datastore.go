package datafence

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// HasDatastore reports whether etcd would find a datastore in its directory. A fence is none.
func HasDatastore(dir string) (bool, error) {
	entries, err := os.ReadDir(Path(dir))
	if errors.Is(err, fs.ErrNotExist) || IsSet(dir) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look for a datastore: %w", err)
	}
	return len(entries) > 0, nil
}

// WALDir returns the folder of the write-ahead log, unless etcd's wal-dir names another.
func WALDir(dir string) string { return filepath.Join(Path(dir), "wal") }

// HasWAL reports whether a datastore has a write-ahead log. An interrupted first start leaves none, and such a member has
// acknowledged nothing. After an error the log may exist, so leave the datastore alone.
func HasWAL(dir string) (bool, error) {
	entries, err := os.ReadDir(WALDir(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("look for etcd's write-ahead log: %w", err)
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".wal") }), nil
}

// HasTombstone reports whether K3s has marked a datastore as that of a removed member.
func HasTombstone(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, "tombstone"))
	return err == nil
}

// IsUsableByK3s reports whether K3s's server would start as the member of this datastore. K3s only looks for the folder of
// the log (IsInitialized in pkg/etcd).
func IsUsableByK3s(dir string) bool {
	info, err := os.Stat(WALDir(dir))
	return err == nil && info.IsDir() && !HasTombstone(dir)
}
