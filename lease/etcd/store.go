// Package etcd keeps the Lease in one etcd key, as JSON.
//
// The key is not attached to an etcd lease. etcd would delete it when its holder falls silent, and
// the journal with it. etcd also extends its leases at every change of leader, and refuses them under
// NOSPACE as it does a renewal. The contenders judge expiry themselves: see package lease.
package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"

	"suffrage/internal/base/advice"
	"suffrage/lease"
)

// Key is the etcd key of the record.
const Key = "/suffrage/lease/" + lease.Name

// Store keeps the record in an etcd cluster.
type Store struct{ kv clientv3.KV }

// New returns a Store that uses the caller's client. The client must not retry writes by itself. etcd's
// client retries only a write that was never sent, which is safe.
func New(kv clientv3.KV) *Store { return &Store{kv} }

// Get reads the record through a quorum.
func (s *Store) Get(ctx context.Context) (lease.Seen, error) {
	g, err := s.kv.Get(ctx, Key)
	if err != nil {
		return lease.Seen{}, fmt.Errorf("lease: read %s: %w", Key, err)
	}
	// The revision is a valid Floor. A new Term is one above the revision that was read, so it is at
	// most the revision of its own write. A read through a quorum sees every earlier write.
	seen := lease.Seen{Floor: lease.Term(g.Header.Revision)}
	if len(g.Kvs) == 0 {
		return seen, nil
	}
	seen.Version = versionOfRevision(g.Kvs[0].ModRevision)
	if seen.Record, err = lease.Decode(g.Kvs[0].Value); err != nil {
		return lease.Seen{}, advice.Errorf("%w: %s: %w: look with '%s'; deleting it also deletes the journal of an operation under way",
			lease.ErrUnreadable, Key, err, advice.Run("etcdctl get %s", Key))
	}
	return seen, nil
}

// Put writes the record if its version is still old. One transaction compares and writes.
func (s *Store) Put(ctx context.Context, r lease.Record, old lease.Version) (lease.Version, error) {
	if err := r.Validate(); err != nil {
		return "", fmt.Errorf("lease: write %s: %w", Key, err)
	}
	var rev int64 // 0 matches a missing key
	if old != "" {
		var err error
		if rev, err = strconv.ParseInt(string(old), 10, 64); err != nil || rev <= 0 {
			return "", fmt.Errorf("lease: write %s: version %q is not one of etcd's", Key, old)
		}
	}
	value, err := json.Marshal(r)
	if err != nil {
		return "", fmt.Errorf("lease: write %s: %w", Key, err)
	}
	t, err := s.kv.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(Key), "=", rev)).Then(clientv3.OpPut(Key, string(value))).Commit()
	if errors.Is(err, rpctypes.ErrNoSpace) {
		// etcd still applies the write that exceeds the quota (quotaApplierV3 in its apply/quota.go).
		// The write has ended in any case, so a read shows the outcome.
		seen, readErr := s.Get(ctx)
		if readErr == nil && seen.Record.Equal(r) {
			return seen.Version, nil
		}
		if readErr != nil {
			err = errors.Join(lease.ErrUnknown, err, readErr)
		}
	}
	if err != nil {
		if !isDefiniteRejection(err) {
			err = errors.Join(lease.ErrUnknown, err)
		}
		return "", fmt.Errorf("lease: write %s: %w", Key, err)
	}
	if !t.Succeeded {
		return "", fmt.Errorf("lease: write %s: %w", Key, lease.ErrConflict)
	}
	return versionOfRevision(t.Header.Revision), nil
}

func versionOfRevision(rev int64) lease.Version { return lease.Version(strconv.FormatInt(rev, 10)) }

// isDefiniteRejection reports whether etcd itself rejected a write: no space, no permission, or too
// large. After any other error, such as a timeout or a change of leader, the write may still take
// effect.
func isDefiniteRejection(err error) bool {
	e, ok := errors.AsType[rpctypes.EtcdError](err)
	if !ok {
		return false
	}
	switch e.Code() {
	case codes.ResourceExhausted, codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument:
		return true
	}
	return false
}
