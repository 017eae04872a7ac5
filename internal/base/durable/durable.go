// Package durable makes the names of files outlast a power cut. Syncing a file keeps its content; its
// name is kept by syncing the directory that it is in.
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

// SyncFilesystems returns when all changes are on the disk, on each filesystem that has one of the paths. That includes
// owners, links, removals and what other programs have written. For a missing path, its nearest parent counts.
//
// Unlike sync(2) it leaves other filesystems alone, so a network mount that hangs cannot hold it up.
func SyncFilesystems(paths ...string) error {
	var errs []error
	for _, dir := range onePerFilesystem(paths) {
		errs = append(errs, syncFilesystem(dir))
	}
	return errors.Join(errs...)
}

// onePerFilesystem returns one directory for each filesystem of the paths.
func onePerFilesystem(paths []string) (dirs []string) {
	seen := map[uint64]bool{}
	for _, path := range paths {
		dir, device, found := nearestReadableDir(path)
		if found && !seen[device] {
			seen[device] = true
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// nearestReadableDir returns the path, or else the nearest of its parents that this process can open, with its device.
func nearestReadableDir(path string) (dir string, device uint64, found bool) {
	for dir = path; dir != ""; dir = filepath.Dir(dir) {
		var info unix.Stat_t
		isDir := unix.Stat(dir, &info) == nil && info.Mode&unix.S_IFMT == unix.S_IFDIR
		if isDir && unix.Access(dir, unix.R_OK) == nil {
			return dir, info.Dev, true
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	return "", 0, false
}

func syncFilesystem(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("durable: sync: %w", err)
	}
	defer f.Close() //nolint:errcheck // it is open only for reading

	if err := unix.Syncfs(int(f.Fd())); err != nil {
		return fmt.Errorf("durable: sync the filesystem of %s: %w", dir, err)
	}
	return nil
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
