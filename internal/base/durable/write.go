package durable

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// tempPrefix begins the names of files that are still being written.
const tempPrefix = ".suffrage-new-"

// WriteFile replaces a file atomically, and returns when it is on the disk. After a crash there is
// the old file or the new one. The umask does not apply. It opens the directory with OpenDir.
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
	return withTargetPath(path, InDir(path, func(dir *os.Root, name string) error { return w.writeIn(dir, name, data, mode) }))
}

func (w Writer) writeIn(dir *os.Root, name string, data []byte, mode fs.FileMode) error {
	removeStale(dir)
	w.Before("create " + name)
	tempName := tempPrefix + rand.Text()
	temp, err := dir.OpenFile(tempName, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	w.Before("fill " + name)
	if _, err = temp.Write(data); err == nil && w.Prepare != nil {
		err = w.Prepare(temp)
	}
	w.Before("sync " + name)
	if err = errors.Join(err, temp.Chmod(mode), temp.Sync(), temp.Close()); err == nil {
		w.Before("rename " + name)
		if w.Exclusive { // a hard link never replaces, also on NFS
			err = dir.Link(tempName, name)
		} else {
			err = dir.Rename(tempName, name)
		}
	}
	_ = dir.Remove(tempName) // after a rename it is gone already
	if err != nil {
		return err
	}
	w.Before("sync directory")
	return Sync(dir.Name())
}

// withTargetPath puts the path in place of the temporary file's, which the user has never seen.
func withTargetPath(path string, err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return &fs.PathError{Op: "write", Path: path, Err: errno}
	}
	return err
}

// removeStale removes what killed writers left. A younger file may belong to a writer on a slow disk.
func removeStale(dir *os.Root) {
	left, _ := fs.Glob(dir.FS(), tempPrefix+"*")
	for _, file := range left {
		if info, err := dir.Lstat(file); err == nil && info.Mode().IsRegular() && time.Since(info.ModTime()) > 10*time.Minute {
			_ = dir.Remove(file)
		}
	}
}
