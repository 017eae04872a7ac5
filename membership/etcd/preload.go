package etcd

import (
	"context"
	"reflect"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// ownPrefix begins every key of preloadedReads.
const ownPrefix = "/suffrage/"

// preloadedReads are the reads that gather the fleet's state, exactly as their functions make them.
var preloadedReads = []clientv3.Op{
	clientv3.OpGet(electionPrefix+"/", clientv3.WithPrefix()),
	clientv3.OpGet(electionPrefix+"/", clientv3.WithFirstCreate()...),
	clientv3.OpGet(hostsPrefix, clientv3.WithPrefix(), clientv3.WithLimit(maxMarks)),
	clientv3.OpGet(hostsPrefix, clientv3.WithPrefix(), clientv3.WithLimit(2*maxMarks)),
	clientv3.OpGet(standbysDownPrefix, clientv3.WithPrefix(), clientv3.WithLimit(maxMarks)),
	clientv3.OpGet(bundleOpenedKey, clientv3.WithPrefix(), clientv3.WithKeysOnly()),
	clientv3.OpGet(bundleSavedKey), clientv3.OpGet(bundleSentKey),
	clientv3.OpGet(requestKey), clientv3.OpGet(permissionKey), clientv3.OpGet(policyKey), clientv3.OpGet(leadModeKey),
	clientv3.OpGet(placementKey), clientv3.OpGet(drainKey), clientv3.OpGet(defragKey), clientv3.OpGet(regrowKey),
	clientv3.OpGet(modeLimitKey), clientv3.OpGet(recordKey), clientv3.OpGet(raftIndexKey), clientv3.OpGet(dataKey),
	clientv3.OpGet(downtimeKey), clientv3.OpGet(leaderMovesKey), clientv3.OpGet(rolloutKey),
	clientv3.OpGet(previousKey), clientv3.OpGet(spellsKey), clientv3.OpGet(journalKey),
	clientv3.OpGet(oldFleetRunningKey), clientv3.OpGet(repairedKey), clientv3.OpGet(undoKey), clientv3.OpGet(annotationsKey),
	clientv3.OpGet(replaceSilentKey), clientv3.OpGet(silenceKey),
}

// Preload starts to read the keys of the fleet's state in one transaction. In the returned context, a client
// of Config.Client answers those reads from the result. One after the other they would take up to five round
// trips each. Cancel the context after use, because its values never change. A context that is already
// preloaded keeps its values.
func Preload(ctx context.Context, kv clientv3.KV) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if ctx.Value(preloadKey{}) != nil {
		return ctx, cancel
	}
	p := &preload{done: make(chan struct{})}
	go func() {
		defer close(p.done)
		if r, err := readIfChanged(ctx, kv, ownPrefix, preloadedReads...); err == nil {
			p.read = r
		}
	}()
	return context.WithValue(ctx, preloadKey{}, p), cancel
}

type preloadKey struct{}

type preload struct {
	done chan struct{}
	read *clientv3.TxnResponse // nil if the transaction failed
}

// lookupPreloaded answers reads from the context's Preload. It returns nil if one of them is not there,
// or the transaction failed. The caller then asks etcd, which also gives it the right error.
func lookupPreloaded(ctx context.Context, ops ...clientv3.Op) *clientv3.TxnResponse {
	p, ok := ctx.Value(preloadKey{}).(*preload)
	if !ok {
		return nil
	}
	indexes := make([]int, len(ops))
	for i, op := range ops {
		indexes[i] = slices.IndexFunc(preloadedReads, func(read clientv3.Op) bool { return reflect.DeepEqual(read, op) })
		if indexes[i] < 0 {
			return nil
		}
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		return nil
	}
	if p.read == nil {
		return nil
	}
	responses := make([]*pb.ResponseOp, len(ops))
	for i, index := range indexes {
		responses[i] = p.read.Responses[index]
	}
	return &clientv3.TxnResponse{Header: p.read.Header, Succeeded: true, Responses: responses}
}

// readKeys reads several keys at one revision.
func readKeys(ctx context.Context, kv clientv3.KV, ops ...clientv3.Op) (*clientv3.TxnResponse, error) {
	if t := lookupPreloaded(ctx, ops...); t != nil {
		return t, nil
	}
	return kv.Txn(ctx).Then(ops...).Commit()
}
