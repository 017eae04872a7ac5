package etcd

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// SetTarget stores the wanted number of voters in the policy, and a request to reach it, in one transaction.
// So a controller that reads the request first never finds an older policy.
//
// It replaces a request for another number. Any other open request causes a RequestedError. If ask is false,
// no change of voters is needed, and no request stays.
func SetTarget(ctx context.Context, kv clientv3.KV, q membership.Request, ask bool) error {
	n := Said[int]{Value: q.Target, By: q.By, At: q.At, Reason: q.Reason}
	request := requestDeletes()
	if ask {
		if err := q.Validate(); err != nil {
			return fmt.Errorf("etcd: request: %w", err)
		}
		var err error
		if request, err = requestWrites(q); err != nil {
			return err
		}
	}
	err := compareAndSwap(ctx, kv, nil, []string{policyKey, requestKey}, func(values [][]byte) ([]clientv3.Op, error) {
		replaced, err := decodeResize(values[1])
		if err != nil {
			return nil, err
		}
		policy, err := targetWrites(values[0], n)
		if err != nil {
			return nil, err
		}
		var entries []LogEntry
		if replaced != nil {
			entries = append(entries, replacedEntry(*replaced, q))
		}
		entries = append(entries, policyLogEntries(Policy{}, Policy{Target: &n})...)
		return appendLogWrites(ctx, kv, append(policy, request...), entries...)
	})
	return addCheckAdvice(err, advice.Run("suffrage target"))
}

// decodeResize returns the stored request for a number of voters, or nil. Any other request is an error.
func decodeResize(request []byte) (*membership.Request, error) {
	if request == nil {
		return nil, nil
	}
	stored, err := decodeRequest(request)
	switch {
	case err != nil:
		return nil, fmt.Errorf("etcd: there is a request at %s already, and it cannot be read: %w", requestKey, err)
	case stored.Change() != membership.Resize:
		return nil, &RequestedError{stored}
	}
	return &stored, nil
}

// targetWrites returns the write of the stored policy with a new target. It refuses to overwrite an
// unreadable policy, which may contain a pause.
func targetWrites(stored []byte, n Said[int]) ([]clientv3.Op, error) {
	var p Policy
	if stored != nil {
		var err error
		if p, err = decodePolicy(stored); err != nil {
			return nil, fmt.Errorf("etcd: read %s: %w: %s", policyKey, err, badPolicyAdvice)
		}
	}
	p.Target = &n
	if err := p.Validate(); err != nil {
		return nil, fmt.Errorf("etcd: policy: %w", err)
	}
	return updateWrites(policyKey, policyKey, stored, p)
}
