package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// ErrForeignLink means that a link in another user's directory leads to a directory that is not theirs.
var ErrForeignLink = errors.New("a link in another user's directory leads to a directory that is not theirs: replace the link with a directory")

// OpenDir opens a directory for writing in it. The services' user can replace anything in its own directories
// with a link. So when root opens a path through another user's directory, that path must stay inside it, or
// end in a directory of the same user.
func OpenDir(dir string) (*os.Root, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	top, user := firstForeignDir(dir)
	if user == 0 {
		return os.OpenRoot(dir)
	}
	if outer, err := os.OpenRoot(top); err == nil {
		defer outer.Close()
		if root, err := outer.OpenRoot("." + strings.TrimPrefix(dir, top)); err == nil {
			return root, nil
		}
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	if info, err := root.Stat("."); err != nil || ownerOf(info) != user {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, ErrForeignLink), root.Close())
	}
	return root, nil
}

// firstForeignDir returns the topmost directory of a path that does not belong to root, and its owner. The
// owner is 0 if there is none, or if this process is not root's.
func firstForeignDir(path string) (dir string, owner uint32) {
	if os.Geteuid() != 0 {
		return "", 0
	}
	for ; path != "/"; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && ownerOf(info) != 0 {
			dir, owner = path, ownerOf(info)
		}
	}
	return dir, owner
}

func ownerOf(info fs.FileInfo) uint32 { return info.Sys().(*syscall.Stat_t).Uid }

// InDir runs do with the open directory of a path, and the path's name in it. See OpenDir.
func InDir(path string, do func(dir *os.Root, name string) error) error {
	dir, err := OpenDir(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	return do(dir, filepath.Base(path))
}
