package fleet

import (
	"context"

	"suffrage/membership"
	"suffrage/membership/etcd"
)

// EndedOperations returns the ended operations that can be read, newest first. It is for views that work without a quorum.
func (f *Client) EndedOperations(ctx context.Context) []membership.Operation {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()

	ended, _ := etcd.Operations(ctx, f.KV, etcd.MaxOperations) // the view names the command that tells the error
	return ended
}
