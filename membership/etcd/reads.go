package etcd

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/rtt"
)

// patientReads bounds how often a read is begun again before it may take as long
// as its caller waits.
const patientReads = 3

// reads is a KV whose reads do not stay with a member that keeps them waiting. The
// client asks its endpoints by turns, and one that is alive and has no leader (it
// is cut off from the others, and not from us) keeps a read for etcd's own 5 s +
// 2·E: a third of all reads, of three voters. So a read that takes longer than try
// is begun again, which asks the next one; each time with twice the patience, so
// that a fleet that is slow as a whole still answers. A read may be repeated, a
// write never: those go as they are.
type reads struct {
	clientv3.KV
	try time.Duration
}

func (r reads) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if t := preloaded(ctx, clientv3.OpGet(key, opts...)); t != nil {
		return (*clientv3.GetResponse)(t.Responses[0].GetResponseRange()), nil
	}
	return retryRead(ctx, r.try, func(ctx context.Context) (*clientv3.GetResponse, error) { return r.KV.Get(ctx, key, opts...) })
}

// Do treats a transaction that only reads as a read.
func (r reads) Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	_, then, otherwise := op.Txn()
	if !op.IsTxn() || slices.ContainsFunc(slices.Concat(then, otherwise), func(op clientv3.Op) bool { return !op.IsGet() }) {
		return r.KV.Do(ctx, op)
	}
	return retryRead(ctx, r.try, func(ctx context.Context) (clientv3.OpResponse, error) { return r.KV.Do(ctx, op) })
}

func retryRead[T any](ctx context.Context, timeout time.Duration, read func(context.Context) (T, error)) (T, error) {
	for range patientReads {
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
