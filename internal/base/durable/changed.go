package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// SyncChanged returns when all changes since a time are on the disk, at and below the paths. That includes owners, links,
// removals and what other programs have written there. It also syncs the changed directories above each path.
//
// Unlike syncfs(2) it leaves all other files alone. Writing what busy pods have left in memory would hold up etcd's fsyncs.
//
// Derive since from time.Now, so that its monotonic reading shows whether the clock has stepped back.
func SyncChanged(since time.Time, paths ...string) error {
	now := time.Now()
	var errs []error
	for _, path := range listChanged(earliestChangeTime(since, now, now.Sub(since)), paths) {
		errs = append(errs, syncIfReadable(path))
	}
	return errors.Join(errs...)
}

// earliestChangeTime returns the lowest change time that a file can have got between since and now. elapsed is the time
// that has really passed. If the clock has stepped back meanwhile, new changes look older than since.
func earliestChangeTime(since, now time.Time, elapsed time.Duration) time.Time {
	byPresentClock := now.Round(0).Add(-elapsed) // Round drops the monotonic reading, by which the two would be equal
	if byPresentClock.Before(since) {
		return byPresentClock
	}
	return since
}

// listChanged returns the files and directories to sync. It follows a path that is a link, but no link below a path. It
// leaves out what this user cannot read.
func listChanged(since time.Time, paths []string) (changed []string) {
	note := func(path string) {
		info, err := os.Lstat(path)
		if err != nil || changeTime(info).Before(since) {
			return
		}
		if !info.IsDir() && !info.Mode().IsRegular() { // a link or a socket is stored with its directory
			path = filepath.Dir(path)
		}
		changed = append(changed, path)
	}

	for _, path := range paths {
		if path == "" {
			continue
		}
		for _, dir := range listParents(path) {
			note(resolve(dir))
		}
		_ = filepath.WalkDir(resolve(path), func(below string, _ fs.DirEntry, _ error) error {
			note(below)
			return nil
		})
	}

	slices.Sort(changed)
	return slices.Compact(changed)
}

// changeTime is the time of a file's last change of content, owner, mode or name.
func changeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
}

func listParents(path string) (dirs []string) {
	for dir := filepath.Dir(path); dir != path; path, dir = dir, filepath.Dir(dir) {
		dirs = append(dirs, dir)
	}
	return dirs
}

// resolve follows the links in a path. A path that leads nowhere stays as it is.
func resolve(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// syncIfReadable passes over a file that another program has removed or replaced meanwhile.
func syncIfReadable(path string) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ELOOP) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("durable: sync: %w", err)
	}
	defer f.Close() //nolint:errcheck // it is open only for reading

	if err := f.Sync(); err != nil && !errors.Is(err, syscall.EINVAL) { // EINVAL: this filesystem has nothing to sync
		return fmt.Errorf("durable: sync: %w", err)
	}
	return nil
}
