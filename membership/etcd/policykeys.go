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
	undoKey      = "/suffrage/undo"
)

// decodeSaid parses a value that the owner has set. It returns nil if it is absent or unreadable. Then the
// default applies.
func decodeSaid[T any](data []byte) *Said[T] {
	var s Said[T]
	if json.Unmarshal(data, &s) != nil {
		return nil
	}
	return &s
}

// decodePlacement parses the stored placement. It returns nil if it is absent, unreadable or unknown to this
// version. The default then applies, which moves the fewest votes.
func decodePlacement(data []byte) *Said[membership.Placement] {
	if p := decodeSaid[membership.Placement](data); p != nil && slices.Contains(membership.Placements, p.Value) {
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
		return saidWrites(defragKey, nil, nil, &Said[bool]{Value: true, By: membership.ByController, At: now, Reason: "a new fleet"})
	})
}

// saidWrites returns the write of a value that the owner has set anew, and otherwise none. It keeps unknown
// stored fields.
func saidWrites[T any](key string, stored []byte, old, next *Said[T]) ([]clientv3.Op, error) {
	if next == nil || next == old {
		return nil, nil
	}
	return jsonWrites(key, key, setFields(stored, map[string]any{"value": next.Value, "by": next.By, "at": next.At, "reason": next.Reason}))
}
