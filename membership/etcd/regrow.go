package etcd

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership"
)

// regrowKey has the number of voters to which a restored fleet grows. It counts only while the target has the same
// author and time. So a target that the owner sets ends it, with any version.
const regrowKey = "/suffrage/regrow"

// Regrows reports whether a restored fleet still grows by itself.
func (p Policy) Regrows() bool {
	return p.Regrow != nil && p.Target != nil && p.Regrow.By == p.Target.By && p.Regrow.At.Equal(p.Target.At)
}

// decodeRegrow parses the number of voters to which a restored fleet grows. It returns nil if there is none,
// or if no fleet may have that many.
func decodeRegrow(data []byte) *Said[int] {
	if r := decodeSaid[int](data); r != nil && membership.KeepsTarget(r.Value) {
		return r
	}
	return nil
}

// StartRegrow lets a restored cluster of one voter grow to r.Value voters. No controller may run meanwhile.
func StartRegrow(ctx context.Context, kv clientv3.KV, r Said[int]) error {
	return compareAndSwap(ctx, kv, nil, []string{policyKey}, func(values [][]byte) ([]clientv3.Op, error) {
		if _, err := decodePolicy(values[0]); err != nil {
			return regrowWrites(ctx, kv, nil, r, 1) // it must not stop the restore; see UpdatePolicy
		}
		return regrowWrites(ctx, kv, values[0], r, 1)
	})
}

// AdoptRegrow is StartRegrow for the restore that an older version made at r.At. It keeps a target that the owner
// set after that restore.
func AdoptRegrow(ctx context.Context, kv clientv3.KV, right Right, r Said[int]) error {
	return compareAndSwap(ctx, kv, right, []string{policyKey}, func(values [][]byte) ([]clientv3.Op, error) {
		if p, err := decodePolicy(values[0]); err == nil && p.Target != nil && p.Target.At.After(r.At) {
			return jsonWrites(regrowKey, regrowKey, r)
		}
		return regrowWrites(ctx, kv, values[0], r, 1)
	})
}

// regrowWrites returns the writes that store r and set the target to voters. Both get the same author and
// time: see regrowKey.
func regrowWrites(ctx context.Context, kv clientv3.KV, policy []byte, r Said[int], voters int) ([]clientv3.Op, error) {
	target := r
	target.Value = voters
	writes, err := targetWrites(policy, target)
	if err != nil {
		return nil, err
	}
	regrow, err := jsonWrites(regrowKey, regrowKey, r)
	if err != nil {
		return nil, err
	}
	return appendLogWrites(ctx, kv, slices.Concat(writes, regrow), policyLogEntries(Policy{}, Policy{Target: &target})...)
}

// RequestRegrow sets the target of a restored fleet, and requests it in every mode. It does nothing if the owner has
// set a target meanwhile. It never lowers the target, and never exceeds the restore's number.
func RequestRegrow(ctx context.Context, kv clientv3.KV, right Right, voters int, now time.Time) error {
	return compareAndSwap(ctx, kv, right, []string{policyKey, regrowKey, requestKey}, func(values [][]byte) ([]clientv3.Op, error) {
		p, err := decodePolicy(values[0])
		if err != nil {
			return nil, fmt.Errorf("etcd: read %s: %w: %s", policyKey, err, badPolicyAdvice)
		}
		p.Regrow = decodeRegrow(values[1])
		if !p.Regrows() || voters < p.Target.Value || voters > p.Regrow.Value {
			return nil, nil
		}
		if _, err := decodeResize(values[2]); err != nil {
			return nil, err
		}
		r := *p.Regrow
		r.At = now
		q := membership.Request{Target: voters, By: r.By, At: now, Reason: r.Reason, Permitted: true}
		if err := q.Validate(); err != nil {
			return nil, fmt.Errorf("etcd: request: %w", err)
		}
		request, err := requestWrites(q)
		if err != nil {
			return nil, err
		}
		writes, err := regrowWrites(ctx, kv, values[0], r, voters)
		return append(writes, request...), err
	})
}

// EndRegrow stops a restored fleet from growing by itself. It leaves the target as it is.
func EndRegrow(ctx context.Context, kv clientv3.KV, right Right) error {
	return guardedUpdate(ctx, kv, right, regrowKey, func([]byte) ([]clientv3.Op, error) {
		return []clientv3.Op{clientv3.OpDelete(regrowKey)}, nil
	})
}
