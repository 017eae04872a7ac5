package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// publicDirMode lets every user list and enter a directory.
const publicDirMode = 0o755

// MkdirPublic makes a directory and its missing parents, so that every user can read them. The umask does not apply:
// with 077, the services could not read what root writes for them. A directory that exists keeps its mode.
func MkdirPublic(dir string) error {
	dir = filepath.Clean(dir)
	parent := filepath.Dir(dir)

	_, err := os.Lstat(dir)
	if !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return os.MkdirAll(dir, publicDirMode) // it reports what is in the way
	}

	if err := MkdirPublic(parent); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, publicDirMode); err != nil { // another process may just have made it
		return err
	}

	// Another user may own the parent, and must not redirect the change with a link.
	made, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	return errors.Join(made.Chmod(publicDirMode), made.Close(), Sync(parent))
}
