package etcd

import (
	"context"
	"encoding/json"
	"fmt"

	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
)

// Journal stores the open operation as JSON in the record of a held Lease.
type Journal struct{ held *lease.Held }

var _ control.Journal = Journal{}

// NewJournal returns the journal stored in the held Lease.
func NewJournal(held *lease.Held) Journal { return Journal{held} }

// Save writes the open operation into the Lease. Nil clears the journal.
func (j Journal) Save(ctx context.Context, op *membership.Operation) error {
	if op == nil {
		return j.held.Write(ctx, nil)
	}
	data, err := json.Marshal(op)
	if err != nil {
		return fmt.Errorf("etcd: write journal of operation %s: %w", op.ID, err)
	}
	return j.held.Write(ctx, data)
}

// Load returns the last operation that is known to be saved, or nil.
func (j Journal) Load() (*membership.Operation, error) { return decodeJournal(j.held.Journal()) }

// Check confirms that the Lease is still held. Call it right before each change.
func (j Journal) Check(ctx context.Context) error { return j.held.Check(ctx) }

// Term returns the term of the held Lease. Every change carries it.
func (j Journal) Term() uint64 { return uint64(j.held.Term()) }

// decodeJournal parses the open operation in a Lease's journal. It returns nil for an empty journal.
func decodeJournal(data []byte) (*membership.Operation, error) {
	if len(data) == 0 {
		return nil, nil
	}
	op, err := decodeOperation(data)
	if err != nil {
		return nil, fmt.Errorf("etcd: the journal in the Lease cannot be read: %w: use the version of suffrage that wrote it", err)
	}
	return &op, nil
}
