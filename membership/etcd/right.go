package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
)

// Right is a permission to write. It returns a condition for a transaction, which fails if the permission
// has changed since. If the permission is lost, the error is final.
type Right func(ctx context.Context) (clientv3.Cmp, error)

// Right returns the permission to write for as long as this controller leads.
func (l Leadership) Right() Right {
	return func(context.Context) (clientv3.Cmp, error) { return l.Held(), nil }
}

// errMaybeWritten goes with the error of a write that had no answer.
var errMaybeWritten = errors.New("it may have been written anyway")

// addCheckAdvice adds the command that shows whether a write without an answer was done.
func addCheckAdvice(err error, command advice.Command) error {
	if errors.Is(err, errMaybeWritten) {
		return advice.Errorf("%w; look with '%s'", err, command)
	}
	return err
}

// guardedUpdate changes one key with compareAndSwap.
func guardedUpdate(ctx context.Context, kv clientv3.KV, right Right, key string, next func(value []byte) ([]clientv3.Op, error)) error {
	return compareAndSwap(ctx, kv, right, []string{key}, func(values [][]byte) ([]clientv3.Op, error) { return next(values[0]) })
}

// compareAndSwap reads the keys and passes their values to next, with nil for a missing key. next returns
// the writes, or none. They are committed only if no key has changed and right, which may be nil, still
// holds. It makes at most five attempts.
//
// Each renewal of the Lease outdates its Right. On a slow link, reading and writing take longer than the
// time between two renewals. So it calls right last. If only that condition failed, it sends the same writes
// again at once.
func compareAndSwap(ctx context.Context, kv clientv3.KV, right Right, keys []string, next func(values [][]byte) ([]clientv3.Op, error)) error {
	what := strings.Join(keys, " and ")
	var reads, writes []clientv3.Op
	for _, key := range keys {
		reads = append(reads, clientv3.OpGet(key))
	}
	t, err := readKeys(ctx, kv, reads...)
	if err != nil {
		return fmt.Errorf("etcd: read %s: %w", what, err)
	}
	var planned []int64 // the revisions from which the writes were made
	for range 5 {
		values, revisions := valuesOf(t)
		if !slices.Equal(revisions, planned) {
			if writes, err = next(values); err != nil {
				return err
			}
			planned = revisions
		}
		conditions := logConditions(ctx)
		if right != nil {
			held, err := right(ctx)
			if err != nil {
				return err
			}
			conditions = append(conditions, held)
		}
		if len(writes) == 0 {
			return nil
		}
		for i, key := range keys {
			conditions = append(conditions, clientv3.Compare(clientv3.ModRevision(key), "=", revisions[i]))
		}
		if t, err = kv.Txn(ctx).If(conditions...).Then(writes...).Else(reads...).Commit(); err != nil {
			return fmt.Errorf("etcd: write %s: %w: %w", what, err, errMaybeWritten)
		}
		if t.Succeeded {
			return nil
		}
	}
	return fmt.Errorf("etcd: write %s: %w", what, ErrConflict)
}

// valuesOf returns what a transaction has read of single keys. A missing key has nil and revision 0.
func valuesOf(t *clientv3.TxnResponse) (values [][]byte, revisions []int64) {
	values, revisions = make([][]byte, len(t.Responses)), make([]int64, len(t.Responses))
	for i, r := range t.Responses {
		if found := r.GetResponseRange().Kvs; len(found) > 0 {
			// An empty value is there all the same.
			values[i], revisions[i] = append([]byte{}, found[0].Value...), found[0].ModRevision
		}
	}
	return values, revisions
}
