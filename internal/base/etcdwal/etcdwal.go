// Package etcdwal looks for etcd's write-ahead log, without importing etcd's server.
package etcdwal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Exists reports whether etcd's data directory has a write-ahead log. An interrupted first start leaves none, and such
// a member has acknowledged nothing. After an error the log may exist, so leave the datastore alone.
func Exists(dataDir string) (bool, error) {
	entries, err := os.ReadDir(filepath.Join(dataDir, "member", "wal"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("look for etcd's write-ahead log: %w", err)
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".wal") }), nil
}
