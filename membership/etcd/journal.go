package etcd

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/unknown"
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
	data, err := unknown.Keep(j.storedForm(op.ID), op)
	if err != nil {
		return fmt.Errorf("etcd: write journal of operation %s: %w", op.ID, err)
	}
	return j.held.Write(ctx, data)
}

// storedForm returns the saved JSON if the open operation has this ID, and otherwise nil.
func (j Journal) storedForm(id string) []byte {
	data := j.held.Journal()
	if open, _ := decodeJournal(data); open == nil || open.ID != id {
		return nil
	}
	return data
}

// History is NewHistory for the operations of this journal. They take their unknown fields with them.
func (j Journal) History(kv clientv3.KV, right Right) *History { return &History{kv, right, &j} }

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

const journalKey = "/suffrage/lease/journal"

// SharedLease is a Lease that other programs write too. key is where this etcd stores it. A program
// that replaces the Lease drops its record, so a copy of the journal is kept in etcd.
func SharedLease(store lease.Store, key string, kv clientv3.KV) Lease {
	return Lease{&journalCopy{Lease: Lease{store, key}, kv: kv}, key}
}

// journalCopy writes the copy before the record. So the copy is never older than a journal on which a
// holder has acted.
type journalCopy struct {
	Lease
	kv clientv3.KV
	// last is this process's last write, if it succeeded. A renewal that follows it needs no new copy.
	last atomic.Pointer[lease.Seen]
}

// Get returns the copy as the journal if the record is gone. It leaves out a copy that it cannot
// read, because deleting the Lease is the owner's way to get rid of such a journal.
func (c *journalCopy) Get(ctx context.Context) (lease.Seen, error) {
	seen, err := c.Store.Get(ctx)
	if err != nil || seen.Record.Term != 0 {
		return seen, err
	}
	g, err := c.kv.Get(ctx, journalKey)
	if err != nil {
		return lease.Seen{}, fmt.Errorf("etcd: read %s: %w", journalKey, err)
	}
	if len(g.Kvs) > 0 {
		if _, err := decodeJournal(g.Kvs[0].Value); err == nil {
			seen.Record.Journal = g.Kvs[0].Value
		}
	}
	return seen, nil
}

// Put writes the journal's copy, unless that is known to be current, and then the Lease's record.
func (c *journalCopy) Put(ctx context.Context, r lease.Record, old lease.Version) (lease.Version, error) {
	if last := c.last.Swap(nil); last == nil || last.Version != old || !bytes.Equal(last.Record.Journal, r.Journal) {
		if err := c.saveCopy(ctx, r.Journal, old); err != nil {
			return "", fmt.Errorf("etcd: write %s: %w", journalKey, err)
		}
	}
	version, err := c.Store.Put(ctx, r, old)
	if err == nil {
		c.last.Store(&lease.Seen{Record: r, Version: version})
	}
	return version, err
}

// saveCopy stores the journal under journalKey. It writes nothing if the Lease has another version than old.
// The Store then reports the conflict.
func (c *journalCopy) saveCopy(ctx context.Context, journal []byte, old lease.Version) (err error) {
	unchanged := clientv3.Compare(clientv3.ModRevision(c.Key), "=", 0)
	if old != "" {
		if unchanged, err = c.unchangedSince(lease.Seen{Version: old}); err != nil {
			return err
		}
	}
	write := clientv3.OpPut(journalKey, string(journal))
	if len(journal) == 0 {
		write = clientv3.OpDelete(journalKey)
	}
	_, err = c.kv.Txn(ctx).If(unchanged).Then(write).Commit()
	return err
}
