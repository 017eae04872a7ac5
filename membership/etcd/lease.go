package etcd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
	"suffrage/lease"
	leaseetcd "suffrage/lease/etcd"
	"suffrage/membership"
)

// Lease is the Lease's store and its key in this etcd. Transactions compare that key, even if the record is
// read and written through an API server.
type Lease struct {
	lease.Store
	// Key is there while the record is, and its mod revision is the record's
	// Version. So a controller that lost the Lease writes nothing more. An API server over
	// this etcd has such a key for each object.
	Key string
}

// OwnLease returns the Lease whose record Suffrage stores directly in etcd.
func OwnLease(kv clientv3.KV) Lease { return Lease{leaseetcd.New(kv), leaseetcd.Key} }

// Right returns the write permission of the controller that holds the Lease with this Term. It compares the
// version of the record that it read. So a renewal in between fails the transaction once, and the writer
// retries.
func (l Lease) Right(term lease.Term) Right {
	return func(ctx context.Context) (clientv3.Cmp, error) {
		seen, err := l.Get(ctx)
		if err != nil {
			return clientv3.Cmp{}, err
		}
		if r := seen.Current(); r.Term != term || r.Holder == (lease.Holder{}) {
			return clientv3.Cmp{}, fmt.Errorf("%w: term %d is over; the record has term %d, holder %q", lease.ErrLost, term, r.Term, r.Holder.Host)
		}
		return l.unchangedSince(seen)
	}
}

// unchangedSince returns the condition that the Lease's record still has the version that was seen.
func (l Lease) unchangedSince(seen lease.Seen) (clientv3.Cmp, error) {
	rev, err := strconv.ParseInt(string(seen.Version), 10, 64)
	if err != nil {
		return clientv3.Cmp{}, fmt.Errorf("etcd: version %q of the Lease is not one of etcd's", seen.Version)
	}
	return clientv3.Compare(clientv3.ModRevision(l.Key), "=", rev), nil
}

// Open reads the Lease's record, and returns it with the open operation, which may be nil.
func (l Lease) Open(ctx context.Context) (*membership.Operation, lease.Record, error) {
	seen, err := l.Get(ctx)
	if err != nil {
		return nil, lease.Record{}, err
	}
	op, err := decodeJournal(seen.Record.Journal)
	return op, seen.Record, err
}

// Here checks that this etcd stores the Lease's Key. Otherwise every write under the Lease would fail, and
// look like a conflict. It retries a failed read for a minute, because etcd may be electing a leader.
func (l Lease) Here(ctx context.Context, kv clientv3.KV) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	g, err := kv.Get(ctx, l.Key, clientv3.WithCountOnly())
	for ; err != nil; g, err = kv.Get(ctx, l.Key, clientv3.WithCountOnly()) {
		if !poll.Sleep(ctx, time.Second) {
			return fmt.Errorf("etcd: read %s: %w", l.Key, errors.Join(err, context.Cause(ctx)))
		}
	}
	if g.Count == 0 {
		return fmt.Errorf("etcd: there is a Lease, and no key %s: it is kept in another etcd than that of etcd.endpoints, or under another prefix", l.Key)
	}
	return nil
}
