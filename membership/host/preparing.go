package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"suffrage/internal/base/durable"
)

// Preparing is root's lock on a host's data directory. While it is open, no member starts and no order sets or
// lifts a fence. It follows no link out of the directory, because the services' user can write there.
type Preparing struct {
	dir      *os.Root
	unlock   func()
	uid, gid int
}

// ErrNoData means that there is no data directory, so the host has never carried out an order.
var ErrNoData = errors.New("host: there is no data directory")

// Prepare locks the data directory against starts and fence changes. It waits for one that is under way until
// the context ends. New files belong to uid and gid. The caller must close the result.
func Prepare(ctx context.Context, data string, uid, gid int) (*Preparing, error) {
	dir, err := os.OpenRoot(data)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrNoData, data)
	}
	if err != nil {
		return nil, fmt.Errorf("host: open the data directory: %w", err)
	}
	p := &Preparing{dir: dir, uid: uid, gid: gid}
	f, err := p.createFile(lockFile)
	if errors.Is(err, fs.ErrExist) {
		f, err = dir.OpenFile(lockFile, os.O_RDWR, 0)
	}
	if err != nil {
		dir.Close()
		return nil, fmt.Errorf("host: lock: %w", err)
	}
	if p.unlock, err = durable.Lock(ctx, f); err != nil {
		dir.Close()
		return nil, err
	}
	return p, nil
}

// createFile creates a file for the services' user. It fails if the file exists.
func (p *Preparing) createFile(name string) (*os.File, error) {
	f, err := p.dir.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := f.Chown(p.uid, p.gid); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// PutFence fences a standby that has never been in a cluster. It leaves an existing fence as it is.
func (p *Preparing) PutFence(now time.Time) error {
	content, err := json.Marshal(fenceRecord{At: now.UTC(), Prepared: true})
	if err != nil {
		return fmt.Errorf("host: put up the fence: %w", err)
	}
	const temp = "." + fenceFile + ".prepared"
	if err := p.dir.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("host: put up the fence: %w", err)
	}
	f, err := p.createFile(temp)
	if err == nil {
		_, err = f.Write(append(content, '\n'))
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil {
		err = p.dir.Link(temp, fenceFile)
	}
	if errors.Is(err, fs.ErrExist) {
		err = nil
	}
	if err := errors.Join(err, p.dir.Remove(temp)); err != nil {
		return fmt.Errorf("host: put up the fence: %w", err)
	}
	return durable.Sync(p.dir.Name())
}

// Close lets members start again.
func (p *Preparing) Close() {
	p.unlock()
	p.dir.Close()
}
