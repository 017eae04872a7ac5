package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
)

// downtimeKey is the maintenance lock. It lies among the hosts' keys, so
// that datastore endpoints read it with the removals. Older controllers ignore this key.
const downtimeKey = hostsPrefix + "downtime"

// hostDown and hostUp begin the entries of a maintenance in the log of the owner's requests.
const hostDown, hostUp = "host down ", "host up "

// readDowntime takes keys that it does not know: a newer version must not stop an older one.
func readDowntime(data []byte) (*membership.Downtime, error) {
	d := &membership.Downtime{}
	if err := json.Unmarshal(data, d); err != nil {
		return nil, err
	}
	return d, d.Validate()
}

// LoadDowntime gives nil if no host is down on purpose.
func LoadDowntime(ctx context.Context, kv clientv3.KV) (*membership.Downtime, error) {
	return get(ctx, kv, downtimeKey, unknownVersion, readDowntime)
}

// Place is the one place for a host that is down on purpose.
type Place struct {
	KV    clientv3.KV
	Lease Lease
}

// TakeDown writes while the Lease is held with this term.
func (p Place) TakeDown(ctx context.Context, term uint64, d membership.Downtime) error {
	return TakeDown(ctx, p.KV, p.Lease.Right(lease.Term(term)), d)
}

// EndDowntime ends this very downtime.
func (p Place) EndDowntime(ctx context.Context, d membership.Downtime, by, reason string) error {
	return EndDowntime(ctx, p.KV, d, Word{At: time.Now().UTC(), By: by, Reason: reason})
}

// TakeDown records that a host is down on purpose. The place has to be free, or to belong to the same
// person and host already. Otherwise the error is a control.PlaceError. The caller has to hold the Lease, so no
// operation can begin meanwhile.
func TakeDown(ctx context.Context, kv clientv3.KV, right Right, d membership.Downtime) error {
	if err := d.Validate(); err != nil {
		return fmt.Errorf("etcd: downtime: %w", err)
	}
	err := guardedUpdate(ctx, kv, right, downtimeKey, func(value []byte) ([]clientv3.Op, error) {
		words := []Word{{d.Since, d.By, hostDown + d.Host, d.Reason}}
		if value != nil {
			there, err := readDowntime(value)
			switch {
			case err != nil:
				return nil, fmt.Errorf("etcd: read %s: %w: %s", downtimeKey, err, unknownVersion)
			case there.Host != d.Host || there.By != d.By:
				return nil, &control.PlaceError{There: *there}
			case there.ID() == d.ID(): // it only gets more time
				words = nil
			}
		}
		writes, err := put(downtimeKey, downtimeKey, d)
		if err != nil {
			return nil, err
		}
		return keep(ctx, kv, writes, words...)
	})
	return lookWith(err, "suffrage status")
}

// EndDowntime ends this very downtime. If it has ended, or another one has begun, it does nothing.
func EndDowntime(ctx context.Context, kv clientv3.KV, d membership.Downtime, word Word) error {
	word.What = hostUp + d.Host
	err := guardedUpdate(ctx, kv, nil, downtimeKey, func(value []byte) ([]clientv3.Op, error) {
		if value == nil {
			return nil, nil
		}
		there, err := readDowntime(value)
		if err != nil {
			return nil, fmt.Errorf("etcd: read %s: %w: %s", downtimeKey, err, unknownVersion)
		}
		if there.Host != d.Host || there.ID() != d.ID() {
			return nil, nil
		}
		return keep(ctx, kv, []clientv3.Op{clientv3.OpDelete(downtimeKey)}, word)
	})
	return lookWith(err, "suffrage status")
}
