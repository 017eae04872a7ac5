package etcd

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/rtt"
)

// timedReadAttempts is how many attempts of a read have a timeout of their own.
const timedReadAttempts = 3

// retryingKV is a KV that retries a slow read at the next member. The client uses its endpoints in turn. A
// member that is cut off from the others but not from us holds a read for 5 s and two election timeouts.
// With three voters that would delay a third of all reads. It never repeats a write.
type retryingKV struct {
	clientv3.KV
	firstTimeout time.Duration
}

// Get answers from the context's Preload if it can. Otherwise it reads with retries.
func (r retryingKV) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if t := lookupPreloaded(ctx, clientv3.OpGet(key, opts...)); t != nil {
		return (*clientv3.GetResponse)(t.Responses[0].GetResponseRange()), nil
	}
	return retryRead(ctx, r.firstTimeout, func(ctx context.Context) (*clientv3.GetResponse, error) { return r.KV.Get(ctx, key, opts...) })
}

// Do retries a transaction that only reads. It sends every other op once.
func (r retryingKV) Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	_, then, otherwise := op.Txn()
	if !op.IsTxn() || slices.ContainsFunc(slices.Concat(then, otherwise), func(op clientv3.Op) bool { return !op.IsGet() }) {
		return r.KV.Do(ctx, op)
	}
	return retryRead(ctx, r.firstTimeout, func(ctx context.Context) (clientv3.OpResponse, error) { return r.KV.Do(ctx, op) })
}

// retryRead repeats a read that times out. The timeout doubles each time, so a fleet that is slow as a whole
// still answers. Only ctx limits the last attempt.
func retryRead[T any](ctx context.Context, timeout time.Duration, read func(context.Context) (T, error)) (T, error) {
	for range timedReadAttempts {
		try, cancel := rtt.WithTimeout(ctx, timeout, rtt.Connect+rtt.Quorum)
		got, err := read(try)
		gaveUp := try.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil || !gaveUp {
			return got, err
		}
		timeout *= 2
	}
	return read(ctx)
}
