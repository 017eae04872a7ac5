package fleet

import (
	"context"

	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/quorum"
)

// Bundle reads the record of the newest backup bundle. It returns nil if that cannot be read, and in a
// fleet that was set up by hand, whose owner has other backups.
func (f *Client) Bundle(ctx context.Context, l State) *etcd.Bundle {
	if _, _, listed := f.Settings.ListEntry(); !listed || !f.CanRead(l) {
		return nil
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	b, err := etcd.LoadBundle(ctx, f.KV)
	if err != nil {
		return nil
	}
	return &b
}

// CanRead reports whether this host can read etcd's keys by itself now.
func (f *Client) CanRead(l State) bool {
	q := quorum.ServiceOf(l.Inputs).State
	return q != membership.ServiceLost && q != membership.ServiceUnknown && !f.Delegates()
}
