package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/strict"
	"suffrage/internal/base/unknown"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
)

const (
	operationsPrefix = "/suffrage/operations/"
	// MaxOperations is how many ended operations are kept; the oldest go.
	MaxOperations = 200
	// maxOperation bounds one, in bytes: what the Lease's record can hold.
	maxOperation = lease.MaxJournal
	maxID        = 128 // bytes of an operation's ID
)

// ErrNoOperation means that no operation has that ID.
var ErrNoOperation = errors.New("etcd: no such operation")

// History keeps ended operations.
type History struct {
	kv      clientv3.KV
	right   Right
	journal *Journal // may be nil
}

var _ control.History = (*History)(nil)

// NewHistory returns a History that writes only while right holds. The caller closes kv.
func NewHistory(kv clientv3.KV, right Right) *History { return &History{kv: kv, right: right} }

// Record stores an ended operation, and deletes the oldest beyond MaxOperations in the same transaction. The
// next controller may record it again, and so may this one when the last figures arrive. That replaces the
// stored operation, unless its outcome differs. Record ignores the term, because the History's Right checks
// it.
func (h *History) Record(ctx context.Context, _ uint64, op membership.Operation) error {
	if op.Open() || !isOperationID(op.ID) {
		return fmt.Errorf("etcd: record operation %q: it has to have ended, and an ID of letters, digits and dashes", op.ID)
	}
	key := operationsPrefix + op.ID
	err := guardedUpdate(ctx, h.kv, h.right, key, func(old []byte) ([]clientv3.Op, error) {
		// The outcome is final, but figures may still come.
		was, err := decodeOperation(old)
		if err == nil && was.Outcome != op.Outcome {
			return nil, nil
		}
		value, err := h.encode(old, op)
		if err != nil || bytes.Equal(old, value) {
			return nil, err
		}
		ops := []clientv3.Op{clientv3.OpPut(key, string(value))}
		if old != nil {
			return ops, nil
		}
		kept, err := h.kv.Get(ctx, operationsPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly(),
			clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
		if err != nil {
			return nil, err
		}
		// etcd takes 128 changes in one transaction; what is left goes next time.
		for i := 0; i < min(len(kept.Kvs)+1-MaxOperations, 50); i++ {
			drop, err := dropOperation(ctx, h.kv, string(kept.Kvs[i].Key))
			if err != nil {
				return nil, err
			}
			ops = append(ops, drop...)
		}
		return ops, nil
	})
	if err != nil {
		return fmt.Errorf("etcd: record operation %s: %w", op.ID, err)
	}
	return nil
}

// encode returns the JSON of an ended operation. It keeps the unknown fields of its stored form, which is in the journal at first.
func (h *History) encode(stored []byte, op membership.Operation) ([]byte, error) {
	if stored == nil && h.journal != nil {
		stored = h.journal.storedForm(op.ID)
	}
	value, err := unknown.Keep(stored, op)
	if len(value) > maxOperation {
		return nil, fmt.Errorf("%d bytes; at most %d", len(value), maxOperation)
	}
	return value, err
}

// isOperationID reports whether id is 1 to maxID letters, digits and dashes.
func isOperationID(id string) bool {
	return id != "" && len(id) <= maxID && !strings.ContainsFunc(id, func(r rune) bool {
		return r != '-' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	})
}

// Operations returns up to limit ended operations, the newest first. If some are unreadable, it returns the
// others and an error that names the keys.
func Operations(ctx context.Context, kv clientv3.KV, limit int) ([]membership.Operation, error) {
	newest := clientv3.OpGet(operationsPrefix, clientv3.WithPrefix(), clientv3.WithLimit(int64(min(max(limit, 1), MaxOperations))),
		clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortDescend))
	t, err := readIfChanged(ctx, kv, operationsPrefix, newest)
	if err != nil {
		return nil, fmt.Errorf("etcd: read operations: %w", err)
	}
	var out []membership.Operation
	var errs []error
	for _, kv := range t.Responses[0].GetResponseRange().Kvs {
		op, err := decodeOperation(kv.Value)
		if err == nil && operationsPrefix+op.ID != string(kv.Key) {
			err = fmt.Errorf("it has the ID %q", op.ID)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("etcd: operation at %s: %w", kv.Key, err))
			continue
		}
		out = append(out, op)
	}
	return out, errors.Join(errs...)
}

// FindOperation reads an open or ended operation. It finds an ended one even if the Lease cannot be read.
func FindOperation(ctx context.Context, kv clientv3.KV, l Lease, id string) (membership.Operation, error) {
	if !isOperationID(id) {
		return membership.Operation{}, fmt.Errorf("%w: %.60q is no ID", ErrNoOperation, id)
	}
	open, _, leaseErr := l.Open(ctx)
	if leaseErr == nil && open != nil && open.ID == id {
		return *open, nil
	}
	g, err := kv.Get(ctx, operationsPrefix+id)
	if err != nil {
		return membership.Operation{}, fmt.Errorf("etcd: read operation %s: %w", id, err)
	}
	if len(g.Kvs) == 0 {
		if leaseErr != nil { // it may be the open one
			return membership.Operation{}, fmt.Errorf("etcd: read operation %s: %w", id, leaseErr)
		}
		return membership.Operation{}, fmt.Errorf("%w: %s", ErrNoOperation, id)
	}
	op, err := decodeOperation(g.Kvs[0].Value)
	if err != nil {
		return membership.Operation{}, fmt.Errorf("etcd: operation at %s: %w", g.Kvs[0].Key, err)
	}
	return op, nil
}

// decodeOperation parses a stored operation. An invalid ID is an error.
func decodeOperation(data []byte) (op membership.Operation, err error) {
	if err := strict.Stored(data, maxOperation, &op); err != nil {
		return membership.Operation{}, err
	}
	if !isOperationID(op.ID) {
		return membership.Operation{}, fmt.Errorf("%.60q is no ID", op.ID)
	}
	return op, nil
}
