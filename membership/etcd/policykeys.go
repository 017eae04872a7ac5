package etcd

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership"
)

// These keys hold parts of the Policy. Older versions reject a policy with a field they do not know.
const (
	placementKey = "/suffrage/placement"
	drainKey     = "/suffrage/drain"
	defragKey    = "/suffrage/defrag"
)

// readSaid returns nil for a value that is absent or unreadable. Then the default applies.
func readSaid[T any](data []byte) *Said[T] {
	var s Said[T]
	if json.Unmarshal(data, &s) != nil {
		return nil
	}
	return &s
}

// readPlacement also returns nil for a placement that this version does not know. The default moves the
// fewest votes.
func readPlacement(data []byte) *Said[membership.Placement] {
	if p := readSaid[membership.Placement](data); p != nil && slices.Contains(membership.Placements, p.Value) {
		return p
	}
	return nil
}

// EnableDefrag turns automatic defragmentation on for a new fleet, unless the owner has chosen already.
func EnableDefrag(ctx context.Context, kv clientv3.KV, l Leadership, now time.Time) error {
	return guardedUpdate(ctx, kv, l.Right(), defragKey, func(stored []byte) ([]clientv3.Op, error) {
		if stored != nil {
			return nil, nil
		}
		return putSaid(defragKey, nil, nil, &Said[bool]{Value: true, By: membership.ByController, At: now, Reason: "a new fleet"})
	})
}

// putSaid writes next if it is a new statement.
func putSaid[T any](key string, stored []byte, old, next *Said[T]) ([]clientv3.Op, error) {
	if next == nil || next == old {
		return nil, nil
	}
	return put(key, key, setFields(stored, map[string]any{"value": next.Value, "by": next.By, "at": next.At, "reason": next.Reason}))
}
