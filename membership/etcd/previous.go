package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/strict"
	"suffrage/membership"
)

// previousKey stores when the present decision and its refusals began. The controller writes it when the
// decision changes, so that the next controller and the commands know these ages too.
const previousKey = "/suffrage/decision"

// LoadPrevious returns when the stored decision and its refusals began, or nil. An unreadable value counts
// as none, because nothing acts on these ages.
func LoadPrevious(ctx context.Context, kv clientv3.KV, opts ...clientv3.OpOption) (*membership.Previous, error) {
	return loadValue(ctx, kv, previousKey, "", func(data []byte) (*membership.Previous, error) {
		var p membership.Previous
		if strict.Stored(data, len(data), &p) != nil {
			return nil, nil
		}
		return &p, nil
	}, opts...)
}

// SavePrevious stores when the decision and its refusals began, but only while l still leads.
func SavePrevious(ctx context.Context, kv clientv3.KV, l Leadership, p membership.Previous) error {
	return saveAsLeader(ctx, kv, l, previousKey, p)
}
