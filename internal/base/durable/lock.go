package durable

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/poll"
)

// ErrLocked means that another process holds a lock.
var ErrLocked = errors.New("another process holds it")

// TryLock locks a file or a folder, or returns ErrLocked. The kernel ends the lock with the process.
func TryLock(path string) (unlock func(), err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return TryLockFile(f)
}

// TryLockFile is TryLock for an open file. The file is closed by unlock, or after an error.
func TryLockFile(f *os.File) (unlock func(), err error) {
	ended, end := context.WithCancel(context.Background())
	end()
	return Lock(ended, f)
}

// Lock waits for the lock of an open file until the context ends. The file is closed by unlock, or after an error.
func Lock(ctx context.Context, f *os.File) (unlock func(), err error) {
	unlock = func() {
		_ = unix.Flock(int(f.Fd()), unix.LOCK_UN) // a child that is just being spawned would keep the lock after Close
		_ = f.Close()
	}
	for {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return unlock, nil
		}
		if errors.Is(err, unix.EWOULDBLOCK) {
			if poll.Sleep(ctx, 5*time.Millisecond) {
				continue
			}
			err = fmt.Errorf("%w: %w", ErrLocked, context.Cause(ctx))
		}
		unlock()
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
}
