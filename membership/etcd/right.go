package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Right gives the condition under which somebody may write, as things are now:
// a transaction with it is made only if nothing of that changed in between. The
// error is final where the right was lost.
type Right func(ctx context.Context) (clientv3.Cmp, error)

// Right is that of the controller which leads.
func (l Leadership) Right() Right {
	return func(context.Context) (clientv3.Cmp, error) { return l.Held(), nil }
}

// errUnsure goes with the error of a write that had no answer.
var errUnsure = errors.New("it may have been written all the same")

// lookWith adds the command that shows whether a write without an answer was done.
func lookWith(err error, command string) error {
	if errors.Is(err, errUnsure) {
		return fmt.Errorf("%w; look with '%s'", err, command)
	}
	return err
}

// guardedUpdate changes one key with compareAndSwap.
func guardedUpdate(ctx context.Context, kv clientv3.KV, right Right, key string, next func(value []byte) ([]clientv3.Op, error)) error {
	return compareAndSwap(ctx, kv, right, []string{key}, func(values [][]byte) ([]clientv3.Op, error) { return next(values[0]) })
}

// compareAndSwap makes one change: next gets what the keys hold now (nil where there is
// none) and gives the writes, none when nothing is to be done. They are made only if no key
// has changed and the right, if there is one, still stands. Otherwise it tries again, at
// most five times.
//
// Each renewal of the Lease outdates its right. On a slow link, reading and writing take longer
// than the time between two renewals. So the right is asked for last, and if only the right was
// outdated, the same writes are sent again at once.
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
		var conditions []clientv3.Cmp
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
			return fmt.Errorf("etcd: write %s: %w: %w", what, err, errUnsure)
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
