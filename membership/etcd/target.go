package etcd

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership"
)

// SetTarget writes the number of voters that the owner wants into the policy,
// and the request to go there, in one transaction. A controller that reads the request
// before the policy never sees a request that the policy does not know of. It
// replaces a request for another number; any other is left alone, and the error
// is a RequestedError. With ask false there is nowhere to go, and no request
// stays.
func SetTarget(ctx context.Context, kv clientv3.KV, q membership.Request, ask bool) error {
	n := Said[int]{Value: q.Target, By: q.By, At: q.At, Reason: q.Reason}
	request := deleteRequest()
	if ask {
		if err := q.Validate(); err != nil {
			return fmt.Errorf("etcd: request: %w", err)
		}
		var err error
		if request, err = putRequest(q); err != nil {
			return err
		}
	}
	err := compareAndSwap(ctx, kv, nil, []string{policyKey, requestKey}, func(now [][]byte) ([]clientv3.Op, error) {
		if err := forTarget(now[1]); err != nil {
			return nil, err
		}
		policy, err := withTarget(now[0], n)
		if err != nil {
			return nil, err
		}
		return keep(ctx, kv, append(policy, request...), policyWords(Policy{}, Policy{Target: &n})...)
	})
	return lookWith(err, "suffrage target")
}

// forTarget refuses to replace a request for anything else.
func forTarget(asked []byte) error {
	if asked == nil {
		return nil
	}
	there, err := readRequest(asked)
	switch {
	case err != nil:
		return fmt.Errorf("etcd: there is a request at %s already, and it cannot be read: %w", requestKey, err)
	case there.Change() != membership.Resize:
		return &RequestedError{there}
	}
	return nil
}

// withTarget writes the policy with another number. One that cannot be read may say
// anything, a pause among it, so it is not written over.
func withTarget(said []byte, n Said[int]) ([]clientv3.Op, error) {
	var p Policy
	if said != nil {
		var err error
		if p, err = readPolicy(said); err != nil {
			return nil, fmt.Errorf("etcd: read %s: %w: %s", policyKey, err, sayAgain)
		}
	}
	p.Target = &n
	if err := p.Validate(); err != nil {
		return nil, fmt.Errorf("etcd: policy: %w", err)
	}
	return put(policyKey, policyKey, p)
}
