package backupfile

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
)

// StoreSealed ends SealK3s, which needs a port. It seals what the K3s server of s has, in the name of a host.
func StoreSealed(ctx context.Context, kv clientv3.KV, host string, s settings.Settings, to bundle.Recipients) error {
	records, err := bootstrap.Fetch(ctx, kv)
	if err != nil {
		return err
	}
	return storeSealed(ctx, kv, host, readK3s(ctx, s, records), records, to)
}
