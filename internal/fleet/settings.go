package fleet

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet/settings"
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
	members := sync.OnceValues(func() ([]membership.Member, error) { return f.readMembers(ctx) })
	return settings.Usage{
		Database: func() (int64, error) {
			all, err := members()
			if err != nil {
				return 0, err
			}
			return largestDatabase(all)
		},
		Quota: func() int64 {
			all, _ := members() // Database reports the error
			return smallestQuota(all)
		},
		Snapshots: func() (int, int64, error) { return snapshotUsage(f.Settings.Snapshots.Dir) },
	}
}

// readMembers asks etcd's members, directly or through a voter's agent.
func (f *Client) readMembers(ctx context.Context) ([]membership.Member, error) {
	if !f.Delegates() {
		return f.ViewEtcd(ctx).Members, nil
	}
	state, err := f.State(ctx)
	return state.Inputs.View.Members, err
}

func largestDatabase(members []membership.Member) (size int64, err error) {
	for _, m := range members {
		size = max(size, m.DBSize)
	}
	if size == 0 {
		return 0, errors.New("no voter answers")
	}
	return size, nil
}

// smallestQuota returns 0 if no member reports its quota.
func smallestQuota(members []membership.Member) (quota int64) {
	for _, m := range members {
		if m.Quota > 0 && (quota == 0 || m.Quota < quota) {
			quota = m.Quota
		}
	}
	return quota
}

func snapshotUsage(dir string) (count int, free int64, err error) {
	count, err = snapshots.Archive{Dir: dir}.Count()
	if err != nil {
		return 0, 0, err
	}
	var disk unix.Statfs_t
	for err = unix.Statfs(dir, &disk); errors.Is(err, fs.ErrNotExist); err = unix.Statfs(dir, &disk) {
		dir = filepath.Dir(dir) // the first save makes it
	}
	return count, int64(disk.Bavail) * int64(disk.Bsize), err
}
