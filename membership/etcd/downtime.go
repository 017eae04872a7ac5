package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
)

// downtimeKey is the maintenance lock. It lies among the hosts' keys, so that datastore endpoints read
// it with the removals.
const downtimeKey = hostsPrefix + "downtime"

// standbysDownPrefix has the downtimes that have passed the lock on, by host.
const standbysDownPrefix = "/suffrage/standbys-down/"

// hostDown and hostUp begin the entries of a maintenance in the log of the owner's requests.
const hostDown, hostUp = "host down ", "host up "

// parseMaintenance returns the host whose maintenance an entry of that log begins or ends, or "" for any other
// entry. Released programs store only the text.
func parseMaintenance(w LogEntry) (host string, begins bool) {
	for _, prefix := range []string{hostDown, hostUp} {
		if host, ok := strings.CutPrefix(w.What, prefix); ok {
			return host, prefix == hostDown
		}
	}
	return "", false
}

// decodeDowntime parses and validates a stored downtime. It ignores unknown fields, because a newer version
// must not stop an older one.
func decodeDowntime(data []byte) (*membership.Downtime, error) {
	d := &membership.Downtime{}
	if err := json.Unmarshal(data, d); err != nil {
		return nil, err
	}
	return d, d.Validate()
}

// LoadDowntime returns the downtime that has the maintenance lock, or nil.
func LoadDowntime(ctx context.Context, kv clientv3.KV) (*membership.Downtime, error) {
	return loadValue(ctx, kv, downtimeKey, badValueAdvice, decodeDowntime)
}

// LoadDowntimes returns the downtime that has the lock, and those that have passed it on.
func LoadDowntimes(ctx context.Context, kv clientv3.KV) (lock *membership.Downtime, standbys []membership.Downtime, err error) {
	if lock, err = LoadDowntime(ctx, kv); err != nil { // first: a downtime that moves meanwhile is seen twice, and not missed
		return nil, nil, err
	}
	g, err := kv.Get(ctx, standbysDownPrefix, clientv3.WithPrefix(), clientv3.WithLimit(maxMarks))
	if err != nil {
		return nil, nil, fmt.Errorf("etcd: read %s: %w", standbysDownPrefix, err)
	}
	for _, found := range g.Kvs {
		d, err := decodeDowntime(found.Value)
		if err != nil {
			return nil, nil, fmt.Errorf("etcd: read %s: %w: %s", found.Key, err, badValueAdvice)
		}
		if lock == nil || lock.Host != d.Host {
			standbys = append(standbys, *d)
		}
	}
	return lock, standbys, nil
}

// Place is the maintenance lock, which lets one host at a time go down.
type Place struct {
	KV    clientv3.KV
	Lease Lease
}

// TakeDown takes the maintenance lock for a host, but only while the Lease is held with this term.
func (p Place) TakeDown(ctx context.Context, term uint64, d membership.Downtime) error {
	return TakeDown(ctx, p.KV, p.Lease.Right(lease.Term(term)), d)
}

// EndDowntime ends the maintenance d, and logs who ended it and why. It leaves any other maintenance alone.
func (p Place) EndDowntime(ctx context.Context, d membership.Downtime, by, reason string) error {
	return EndDowntime(ctx, p.KV, d, LogEntry{At: time.Now().UTC(), By: by, Reason: reason})
}

// TakeDown takes the maintenance lock for a host. The lock must be free, or its holder must yield, or the
// same person must hold it for the same host. Otherwise the error is a control.PlaceError. The caller has to
// hold the Lease, so that no operation can begin meanwhile.
func TakeDown(ctx context.Context, kv clientv3.KV, right Right, d membership.Downtime) error {
	if err := d.Validate(); err != nil {
		return fmt.Errorf("etcd: downtime: %w", err)
	}
	standbyKey := standbysDownPrefix + d.Host
	err := compareAndSwap(ctx, kv, right, []string{downtimeKey, standbyKey}, func(values [][]byte) (writes []clientv3.Op, err error) {
		entries := []LogEntry{{d.Since, d.By, hostDown + d.Host, d.Reason}}
		if values[1] != nil { // it takes the lock again
			writes = append(writes, clientv3.OpDelete(standbyKey))
		}
		if values[0] != nil {
			holder, err := decodeDowntime(values[0])
			switch {
			case err != nil:
				return nil, fmt.Errorf("etcd: read %s: %w: %s", downtimeKey, err, badValueAdvice)
			case holder.Host != d.Host && holder.Yields(d.Since):
				writes = append(writes, clientv3.OpPut(standbysDownPrefix+holder.Host, string(values[0])))
			case holder.Host != d.Host || holder.By != d.By:
				return nil, &control.PlaceError{There: *holder}
			case holder.ID() == d.ID(): // it only gets more time
				entries = nil
			}
		}
		lock, err := updateWrites(downtimeKey, downtimeKey, findDowntime(values, d), d)
		if err != nil {
			return nil, err
		}
		return appendLogWrites(ctx, kv, append(writes, lock...), entries...)
	})
	return addCheckAdvice(err, advice.Run("suffrage status"))
}

// findDowntime returns the stored value that has the maintenance d, or nil.
func findDowntime(values [][]byte, d membership.Downtime) []byte {
	for _, value := range values {
		if stored, err := decodeDowntime(value); err == nil && stored.Host == d.Host && stored.ID() == d.ID() {
			return value
		}
	}
	return nil
}

// EndDowntime ends the maintenance d. It does nothing if d has already ended, even if another one has begun.
func EndDowntime(ctx context.Context, kv clientv3.KV, d membership.Downtime, entry LogEntry) error {
	entry.What = hostUp + d.Host
	keys := []string{downtimeKey, standbysDownPrefix + d.Host}
	err := compareAndSwap(ctx, kv, nil, keys, func(values [][]byte) (writes []clientv3.Op, err error) {
		for i, value := range values {
			if value == nil {
				continue
			}
			stored, err := decodeDowntime(value)
			if err != nil {
				return nil, fmt.Errorf("etcd: read %s: %w: %s", keys[i], err, badValueAdvice)
			}
			if stored.Host == d.Host && stored.ID() == d.ID() {
				return appendLogWrites(ctx, kv, []clientv3.Op{clientv3.OpDelete(keys[i])}, entry)
			}
		}
		return nil, nil
	})
	return addCheckAdvice(err, advice.Run("suffrage status"))
}
