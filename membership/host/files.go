package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/strict"
)

// maxFileSize limits the settings and state files that are read, in bytes. Suffrage's own have under 8 KiB.
const maxFileSize = 64 << 10

// fileStore reads and writes the small files of one directory. It replaces each atomically, so a crash leaves
// the old or the new content.
type fileStore struct {
	path string
	// crashHook is called before each system call that changes something, so that tests can crash there. It may be
	// nil.
	crashHook func(what string)
}

// markCrashPoint names the change that comes next, so that a test can simulate a crash before it.
func (d fileStore) markCrashPoint(what, name string) {
	if d.crashHook != nil {
		d.crashHook(what + " " + name)
	}
}

// pathOf returns the path of a file in the directory.
func (d fileStore) pathOf(name string) string { return filepath.Join(d.path, name) }

// writeJSON replaces a file with the JSON of v, and returns when that is on the disk.
func (d fileStore) writeJSON(name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("host: write %s: %w", d.pathOf(name), err)
	}
	return d.writePrivate(name, append(data, '\n'))
}

// writePrivate atomically replaces a file with one that only its owner can read.
func (d fileStore) writePrivate(name string, data []byte) error {
	return d.writeWithMode(name, data, 0o600)
}

// publicMode is for a drop-in of K3s without secrets. K3s's kubectl reads the drop-ins as its user, and
// warns three times about one that it cannot read.
const publicMode = 0o644

// writeWithMode atomically replaces a file, and returns when it is on the disk.
func (d fileStore) writeWithMode(name string, data []byte, mode fs.FileMode) error {
	w := durable.Writer{Before: d.crashHook}
	if err := w.WriteFile(d.pathOf(name), data, mode); err != nil {
		return fmt.Errorf("host: %w", err)
	}
	return nil
}

// readJSON decodes a file into v, and reports whether the file exists.
func (d fileStore) readJSON(name string, v any) (bool, error) {
	f, err := os.OpenFile(d.pathOf(name), os.O_RDONLY|unix.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("host: read: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err == nil {
		err = strict.JSON(data, maxFileSize, v)
	}
	if err != nil {
		return true, fmt.Errorf("host: read %s: %w; only Suffrage writes this file: check the disk, and who else changed it", d.pathOf(name), err)
	}
	return true, nil
}

// removeFile removes a file if it exists, and returns when the removal is on the disk.
func (d fileStore) removeFile(name string) error {
	d.markCrashPoint("remove", name)
	if err := os.Remove(d.pathOf(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("host: %w", err)
	}
	return d.syncDir()
}

// syncDir makes the names in the directory outlast a power cut.
func (d fileStore) syncDir() error {
	d.markCrashPoint("sync", "directory")
	return durable.Sync(d.path)
}

// lockStarts takes the lock that keeps a start and a fence apart: a start is either counted before the fence or
// refused by it. The kernel releases the lock when the process ends.
func (d fileStore) lockStarts(ctx context.Context) (unlock func(), err error) {
	f, err := os.OpenFile(d.pathOf(lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("host: lock: %w", err)
	}
	return acquireLock(ctx, f)
}

const lockFile = "server.lock"

// acquireLock waits for an exclusive lock on a file until the context ends. It closes the file if it fails.
func acquireLock(ctx context.Context, f *os.File) (unlock func(), err error) {
	for {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return func() { f.Close() }, nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
			break
		}
		if !poll.Sleep(ctx, 5*time.Millisecond) {
			f.Close()
			return nil, fmt.Errorf("host: lock %s: another process holds it: %w", f.Name(), context.Cause(ctx))
		}
	}
	f.Close()
	return nil, fmt.Errorf("host: lock %s: %w", f.Name(), err)
}
