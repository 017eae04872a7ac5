package fleet

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"suffrage/internal/rtt"
	"suffrage/internal/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

// StoredSettings are the shared settings as etcd has them. Nobody has checked them.
type StoredSettings struct {
	Values map[string]string `json:"values,omitempty"`
	// Unreadable: etcd has something else under their key.
	Unreadable bool `json:"unreadable,omitempty"`
}

// SharedSettings reads the shared settings from etcd, or through a voter's agent.
func (f *Client) SharedSettings(ctx context.Context) (s StoredSettings, err error) {
	if f.Delegates() {
		ctx, cancel := rtt.WithTimeout(ctx, 2*f.requestTimeout(), 2*callTrips)
		defer cancel()
		err = f.Delegate(ctx, CallSettings, f.Settings.Host, nil, &s)
		return s, err
	}
	err = f.Call(ctx, func(ctx context.Context) (err error) {
		s.Values, err = etcd.LoadSettings(ctx, f.KV)
		if s.Unreadable = errors.Is(err, etcd.ErrBadSettings); s.Unreadable {
			return nil
		}
		return err
	})
	return s, err
}

// CopySettings updates this host's copy of the shared settings. After an error the copy is as before.
func (f *Client) CopySettings(ctx context.Context) error {
	stored, err := f.SharedSettings(ctx)
	if err != nil {
		return err
	}
	if stored.Unreadable {
		return f.Settings.KeepShared(etcd.ErrBadSettings)
	}
	return f.Settings.SaveShared(stored.Values, f.Usage(ctx))
}

// Usage measures the database and this host's snapshots on demand.
func (f *Client) Usage(ctx context.Context) settings.Usage {
	return settings.Usage{
		Database:  func() (int64, error) { return f.databaseSize(ctx) },
		Snapshots: func() (int, int64, error) { return snapshotUsage(f.Settings.Snapshots.Dir) },
	}
}

// databaseSize returns the size of the largest member's database.
func (f *Client) databaseSize(ctx context.Context) (size int64, err error) {
	var v membership.View
	if f.Delegates() {
		state, err := f.State(ctx)
		if err != nil {
			return 0, err
		}
		v = state.Inputs.View
	} else {
		v = f.ViewEtcd(ctx)
	}
	for _, m := range v.Members {
		size = max(size, m.DBSize)
	}
	if size == 0 {
		return 0, errors.New("no voter answers")
	}
	return size, nil
}

func snapshotUsage(dir string) (count int, free int64, err error) {
	files, err := snapshots.List(dir)
	if err != nil {
		return 0, 0, err
	}
	var disk unix.Statfs_t
	for err = unix.Statfs(dir, &disk); errors.Is(err, fs.ErrNotExist); err = unix.Statfs(dir, &disk) {
		dir = filepath.Dir(dir) // the first save makes it
	}
	return len(snapshots.Keep(files, 0, nil)), int64(disk.Bavail) * int64(disk.Bsize), err
}
