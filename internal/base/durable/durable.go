// Package durable makes the names of files outlast a power cut. Syncing a file keeps its content; its
// name is kept by syncing the directory that it is in. The package also reads small files, and locks them.
package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Sync returns when a directory's names, or a file's content, are on the disk.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("durable: sync: %w", err)
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		return fmt.Errorf("durable: sync: %w", err)
	}
	return nil
}

// SyncTree syncs a directory and everything below it.
func SyncTree(dir string) error {
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("durable: sync: %w", err)
		}
		return Sync(path)
	})
}

// Remove removes a file or an empty directory, and returns when that is on the disk. Its errors are those of os.Remove.
func Remove(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	return Sync(filepath.Dir(path))
}

// Rename gives a file or directory another name and never replaces what has that name: the error is
// then fs.ErrExist. The new name is on the disk only after a Sync of its directory.
func Rename(from, to string) error {
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) { // NFS
		if _, gone := os.Lstat(to); gone == nil {
			err = unix.EEXIST
		} else {
			err = unix.Rename(from, to)
		}
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}
