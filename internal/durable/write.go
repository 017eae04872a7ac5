package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// tempPattern names the files that are still being written.
const tempPattern = ".suffrage-new-*"

// WriteFile replaces a file atomically, and returns when it is on the disk. After a crash there is
// the old file or the new one. The umask does not apply.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	return Writer{}.WriteFile(path, data, mode)
}

// Writer has the options of an atomic write.
type Writer struct {
	// Exclusive keeps a file that exists. The error is then fs.ErrExist.
	Exclusive bool
	// Prepare may set the owner or the times of the file before it gets its name.
	Prepare func(*os.File) error
	// Before is called before each step. Tests crash there.
	Before func(step string)
}

// WriteFile is the package's WriteFile with these options.
func (w Writer) WriteFile(path string, data []byte, mode fs.FileMode) error {
	if w.Before == nil {
		w.Before = func(string) {}
	}
	dir, name := filepath.Dir(path), filepath.Base(path)
	removeStale(dir)
	w.Before("create " + name)
	temp, err := os.CreateTemp(dir, tempPattern)
	if err != nil {
		return withTargetPath(path, err)
	}
	w.Before("fill " + name)
	if _, err = temp.Write(data); err == nil && w.Prepare != nil {
		err = w.Prepare(temp)
	}
	w.Before("sync " + name)
	if err = errors.Join(err, temp.Chmod(mode), temp.Sync(), temp.Close()); err == nil {
		w.Before("rename " + name)
		if w.Exclusive { // a hard link never replaces, also on NFS
			err = os.Link(temp.Name(), path)
		} else {
			err = os.Rename(temp.Name(), path)
		}
	}
	_ = os.Remove(temp.Name()) // after a rename it is gone already
	if err != nil {
		return withTargetPath(path, err)
	}
	w.Before("sync directory")
	return Sync(dir)
}

// withTargetPath puts the path in place of the temporary file's, which the user has never seen.
func withTargetPath(path string, err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return &fs.PathError{Op: "write", Path: path, Err: errno}
	}
	return err
}

// removeStale removes what killed writers left. A younger file may belong to a writer on a slow disk.
func removeStale(dir string) {
	left, _ := filepath.Glob(filepath.Join(dir, tempPattern))
	for _, file := range left {
		if info, err := os.Lstat(file); err == nil && info.Mode().IsRegular() && time.Since(info.ModTime()) > 10*time.Minute {
			_ = os.Remove(file)
		}
	}
}
