package etcd

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Leaving returns the members that endpoints should move their clients away from: those with a removal
// annotation, and the one whose host is in maintenance. It reads the member's own store, because the caller
// has just read something newer from it. It skips unreadable values and refused removals.
func Leaving(ctx context.Context, kv pb.KVClient) (map[uint64]bool, error) {
	g, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(hostsPrefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(hostsPrefix)), Limit: 2 * maxMarks, Serializable: true})
	if err != nil {
		return nil, fmt.Errorf("etcd: read removals: %w", err)
	}
	out := map[uint64]bool{}
	add := func(member string) {
		if id, err := strconv.ParseUint(member, 16, 64); err == nil {
			out[id] = true
		}
	}
	for _, kv := range g.Kvs {
		if string(kv.Key) == downtimeKey {
			if d, err := decodeDowntime(kv.Value); err == nil {
				add(d.Member)
			}
		}
		if !strings.HasSuffix(string(kv.Key), removeSuffix) {
			continue
		}
		a, err := decodeAnnotation(kv.Value)
		if err != nil || a.Refused != "" {
			continue
		}
		add(a.Member)
	}
	return out, nil
}
