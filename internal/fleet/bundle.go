package fleet

import (
	"context"

	"suffrage/membership/etcd"
)

// Bundle reads the record of the newest backup bundle. It returns nil if that cannot be read, and in a
// fleet that was set up by hand, whose owner has other backups.
func (f *Client) Bundle(ctx context.Context) *etcd.Bundle {
	if _, _, listed := f.Settings.ListEntry(); !listed {
		return nil
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	b, err := etcd.LoadBundle(ctx, f.KV)
	if err != nil {
		return nil
	}
	return &b
}
