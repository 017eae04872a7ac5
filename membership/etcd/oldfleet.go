package etcd

import (
	"context"
	"encoding/json"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	oldFleetKey = "/suffrage/old-fleet/hosts"
	// oldFleetRunningKey has the names of the old hosts on which etcd answered last.
	oldFleetRunningKey = "/suffrage/old-fleet/running"
)

// OldFleet says where the cluster may still run that a restore has replaced by this one.
type OldFleet struct {
	// Until is when the controller stops watching. Other machines get these addresses in the end.
	Until time.Time `json:"until"`
	Hosts []OldHost `json:"hosts"`
}

// OldHost is a host of the OldFleet, with the peer URL of its etcd.
type OldHost struct {
	Name string `json:"name"`
	Peer string `json:"peer"`
}

// SaveOldFleet replaces what the restored data say about an earlier restore.
func SaveOldFleet(ctx context.Context, kv clientv3.KV, f OldFleet) error {
	value, err := json.Marshal(f)
	if err == nil {
		_, err = kv.Txn(ctx).Then(clientv3.OpPut(oldFleetKey, string(value)), clientv3.OpDelete(oldFleetRunningKey)).Commit()
	}
	return err
}

// LoadOldFleet returns the zero value if this cluster has replaced none.
func LoadOldFleet(ctx context.Context, kv clientv3.KV) (OldFleet, error) {
	return get(ctx, kv, oldFleetKey, unknownVersion, func(data []byte) (f OldFleet, err error) {
		err = json.Unmarshal(data, &f)
		return f, err
	})
}

// SaveOldHostsRunning records on which old hosts etcd answers, while l leads.
func SaveOldHostsRunning(ctx context.Context, kv clientv3.KV, l Leadership, hosts []string) error {
	return save(ctx, kv, l, oldFleetRunningKey, hosts)
}

// OldHostsRunning returns what SaveOldHostsRunning has recorded.
func OldHostsRunning(ctx context.Context, kv clientv3.KV) ([]string, error) {
	return get(ctx, kv, oldFleetRunningKey, unknownVersion, func(data []byte) (hosts []string, err error) {
		err = json.Unmarshal(data, &hosts)
		return hosts, err
	})
}
