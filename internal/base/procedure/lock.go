package procedure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/durable"
)

// ErrBusy means that another process holds the host's lock.
var ErrBusy = errors.New("another command is changing this host")

// lockKey marks a context whose caller holds a journal's lock.
type lockKey struct{ journal Journal }

// lockFile holds the lock, and the name of the procedure that runs.
func (j Journal) lockFile() string { return filepath.Join(string(j), "lock") }

// Lock keeps all other procedures off this host. The kernel ends the lock with the process. Run takes it too, so
// call Lock only to hold it for longer, and pass the returned context to Run.
func (j Journal) Lock(ctx context.Context) (locked context.Context, unlock func(), err error) {
	if ctx.Value(lockKey{j}) != nil {
		return ctx, func() {}, nil
	}
	f, err := j.takeLock()
	if errors.Is(err, ErrBusy) {
		return nil, nil, fmt.Errorf("nothing was changed: %w: wait until it has ended", err)
	} else if err != nil {
		return nil, nil, fmt.Errorf("nothing was changed: %w", err)
	}
	unlock = func() {
		_ = os.Remove(j.lockFile()) // a file that stays locks nothing
		_ = os.Remove(string(j))    // it stays while a procedure is open
		f.Close()
	}
	return context.WithValue(ctx, lockKey{j}, true), unlock, nil
}

// takeLock returns the locked file. It does not use flock, because status must see the lock without taking it.
func (j Journal) takeLock() (*os.File, error) {
	parent := filepath.Dir(string(j))
	if err := durable.MkdirPublic(parent); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(string(j), 0o700); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(j.lockFile(), os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if errors.Is(err, fs.ErrNotExist) { // the last holder is just removing the directory
		return nil, ErrBusy
	} else if err != nil {
		return nil, err
	}
	err = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	if errors.Is(err, unix.EAGAIN) || wasRemoved(f) {
		err = ErrBusy
	}
	if err == nil {
		err = errors.Join(f.Truncate(0), durable.Sync(parent)) // a killed holder has left its name
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// wasRemoved reports whether an open file has lost its name. A lock on it would keep nobody out.
func wasRemoved(f *os.File) bool {
	opened, openedErr := f.Stat()
	named, namedErr := os.Stat(f.Name())
	return openedErr != nil || namedErr != nil || !os.SameFile(opened, named)
}

// markRunning names the procedure that holds the lock.
func (j Journal) markRunning(name string) error {
	return os.WriteFile(j.lockFile(), []byte(name), 0o600)
}

// runningName returns the name of the procedure that holds the lock, or "".
func (j Journal) runningName() string {
	f, err := os.Open(j.lockFile())
	if err != nil {
		return ""
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock); err != nil || lock.Type == unix.F_UNLCK {
		return ""
	}
	name, _ := io.ReadAll(f) // without a name the procedure is shown as interrupted, which does no harm
	return string(name)
}
