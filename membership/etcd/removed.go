package etcd

import (
	"context"
	"encoding/json"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/lease"
	leaseetcd "suffrage/lease/etcd"
	"suffrage/membership"
)

// removedPrefix is followed by MEMBER/OPERATION. A removed server may return after any time, so its removal stays here when
// the history drops it.
const removedPrefix = "/suffrage/removed/"

// dropOperation returns the changes that delete an operation from the history, and keep its removal.
func dropOperation(ctx context.Context, kv clientv3.KV, key string) ([]clientv3.Op, error) {
	got, err := kv.Get(ctx, key)
	if err != nil {
		return nil, err
	}

	changes := []clientv3.Op{clientv3.OpDelete(key)}
	var op membership.Operation
	if len(got.Kvs) == 0 || json.Unmarshal(got.Kvs[0].Value, &op) != nil || !op.HasRemovedMember() {
		return changes, nil
	}
	value, err := json.Marshal(membership.Operation{ID: op.ID, Out: op.Out, OutMember: op.OutMember, ClusterID: op.ClusterID,
		Outcome: membership.Completed, Ended: op.Ended})
	return append(changes, clientv3.OpPut(removedPrefix+op.OutMember+"/"+op.ID, string(value))), err
}

// FindRemoval is membership.FindRemoval for what a quorum has stored now. It needs no API server, and ignores the fields of
// newer versions. It fails if another cluster answers, because a restored history may lack the removal.
func FindRemoval(ctx context.Context, kv clientv3.KV, cluster, member string) (*membership.Operation, error) {
	// In one transaction an operation that ends is in the journal or in the history.
	got, err := kv.Txn(ctx).Then(
		clientv3.OpGet(leaseetcd.Key), clientv3.OpGet(journalKey), clientv3.OpGet(operationsPrefix, clientv3.WithPrefix()),
		clientv3.OpGet(removedPrefix+member+"/", clientv3.WithPrefix()),
	).Commit()
	if err != nil {
		return nil, fmt.Errorf("etcd: read operations: %w", err)
	}
	if other := ID(got.Header.ClusterId); other != cluster {
		return nil, &OtherClusterError{other}
	}

	var all []membership.Operation
	for _, read := range got.Responses {
		for _, stored := range read.GetResponseRange().Kvs {
			op, err := decodeAnyOperation(string(stored.Key), stored.Value)
			if err != nil {
				return nil, fmt.Errorf("etcd: operation at %s: %w", stored.Key, err)
			}
			all = append(all, op)
		}
	}
	return membership.FindRemoval(all, cluster, member), nil
}

// decodeAnyOperation returns the zero Operation for a Lease without a journal.
func decodeAnyOperation(key string, value []byte) (op membership.Operation, err error) {
	if key == leaseetcd.Key {
		var record lease.Record
		if err := json.Unmarshal(value, &record); err != nil || len(record.Journal) == 0 {
			return op, err
		}
		value = record.Journal
	}
	err = json.Unmarshal(value, &op)
	return op, err
}

// OtherClusterError means that another cluster has answered than the one that was asked for.
type OtherClusterError struct{ Cluster string }

func (e *OtherClusterError) Error() string {
	return "it serves the cluster " + e.Cluster + ", as after a restore"
}
