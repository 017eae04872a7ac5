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

// OldFleet lists the hosts of the cluster that a restore has replaced, because it may still run there.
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

// SaveOldFleet stores the hosts of the replaced cluster. It overwrites what the restored data say about an
// earlier restore.
func SaveOldFleet(ctx context.Context, kv clientv3.KV, f OldFleet) error {
	value, err := json.Marshal(f)
	if err == nil {
		_, err = kv.Txn(ctx).Then(clientv3.OpPut(oldFleetKey, string(value)), clientv3.OpDelete(oldFleetRunningKey)).Commit()
	}
	return err
}

// LoadOldFleet returns the hosts of the cluster that this one has replaced, or the zero value.
func LoadOldFleet(ctx context.Context, kv clientv3.KV) (OldFleet, error) {
	return loadValue(ctx, kv, oldFleetKey, badValueAdvice, func(data []byte) (f OldFleet, err error) {
		err = json.Unmarshal(data, &f)
		return f, err
	})
}

// SaveOldHostsRunning records on which old hosts etcd answers, while l leads.
func SaveOldHostsRunning(ctx context.Context, kv clientv3.KV, l Leadership, hosts []string) error {
	return saveAsLeader(ctx, kv, l, oldFleetRunningKey, hosts)
}

// OldHostsRunning returns what SaveOldHostsRunning has recorded.
func OldHostsRunning(ctx context.Context, kv clientv3.KV) ([]string, error) {
	return loadValue(ctx, kv, oldFleetRunningKey, badValueAdvice, func(data []byte) (hosts []string, err error) {
		err = json.Unmarshal(data, &hosts)
		return hosts, err
	})
}
