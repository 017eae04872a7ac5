package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/rules/address"
)

// addressKey stores which host holds the virtual IP.
const addressKey = "/suffrage/address"

// Address is the shared record of who holds the virtual IP, for one host.
type Address struct {
	KV   clientv3.KV
	Host string
	// Lease is for heartbeats. Without it, the holder of a quiet record counts as silent.
	Lease clientv3.Lease
	// Heartbeat is the ID of the lease that Beat keeps alive, or 0. Only a process that calls Beat needs one.
	Heartbeat *atomic.Int64
}

const (
	// heartbeatTTL is the TTL of the lease of a quiet record, in seconds. It outlasts a defragmentation. When the
	// lease expires the record goes with it, so even a host that cannot challenge takes over in the end.
	heartbeatTTL = 15 * 60
	// maxHeartbeatAge is in seconds. The holder beats once a second.
	maxHeartbeatAge = 2
	// heartbeatTrips is how much older it may be on a slow link, where the holder's beats come unevenly.
	heartbeatTrips rtt.Trips = 4
)

// Beat keeps the heartbeat's lease alive, which adds no revision and works while the database is full.
func (a Address) Beat(ctx context.Context) error {
	if id := a.Heartbeat.Load(); id != 0 {
		_, err := a.Lease.KeepAliveOnce(ctx, clientv3.LeaseID(id))
		if !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
		a.Heartbeat.CompareAndSwap(id, 0)
	}
	granted, err := a.Lease.Grant(ctx, heartbeatTTL)
	if err == nil {
		a.Heartbeat.CompareAndSwap(0, int64(granted.ID))
	}
	return err
}

// heartbeatLease returns the ID of the etcd lease that this process keeps alive, or 0.
func (a Address) heartbeatLease() int64 {
	if a.Heartbeat == nil {
		return 0
	}
	return a.Heartbeat.Load()
}

// hasFreshHeartbeat reports whether a lease was just kept alive. etcd rounds the remaining time down, so the age is at
// least 1. It is less if a new leader has extended the lease, and that says nothing about the holder.
func (a Address) hasFreshHeartbeat(ctx context.Context, lease int64) bool {
	ctx, cancel := rtt.WithTimeout(context.WithoutCancel(ctx), time.Second, rtt.Quorum) // on a slow link the read has used up ctx
	defer cancel()
	l, err := a.Lease.TimeToLive(ctx, clientv3.LeaseID(lease))
	maxAge := maxHeartbeatAge + int64(heartbeatTrips.Duration()/time.Second)
	return err == nil && l.TTL > 0 && l.TTL < l.GrantedTTL && l.GrantedTTL-l.TTL <= maxAge
}

// Read reads the record of the virtual IP through a quorum. down is true if this host is in maintenance.
func (a Address) Read(ctx context.Context) (seen address.Seen, down bool, err error) {
	t, err := a.KV.Txn(ctx).Then(addressReads...).Commit()
	if err != nil {
		return address.Seen{}, false, fmt.Errorf("etcd: read %s: %w", addressKey, err)
	}
	if seen, down, err = a.decodeReads(t); err == nil && seen.Record.Quiet() {
		lease := t.Responses[0].GetResponseRange().Kvs[0].Lease
		if lease == 0 || a.Lease == nil {
			seen.Silent = true
		} else {
			seen.Silent = lease != a.heartbeatLease() && !a.hasFreshHeartbeat(ctx, lease)
		}
	}
	return seen, down, err
}

var addressReads = []clientv3.Op{clientv3.OpGet(addressKey), clientv3.OpGet(downtimeKey)}

// Write replaces the record if it still has this revision. Revision 0 means that there is no record. It
// returns the record that is stored afterwards. A record stays quiet only if there is a heartbeat.
func (a Address) Write(ctx context.Context, r address.Record, revision int64) (seen address.Seen, done, down bool, err error) {
	var lease int64
	if r.Quiet() {
		lease = a.heartbeatLease()
	}
	if lease == 0 {
		r = r.Challenged()
	}
	value, err := json.Marshal(r)
	if err != nil {
		return seen, false, false, fmt.Errorf("etcd: write %s: %w", addressKey, err)
	}
	seen, done, down, err = a.commitIfUnchanged(ctx, clientv3.OpPut(addressKey, string(value), clientv3.WithLease(clientv3.LeaseID(lease))), revision)
	switch {
	case errors.Is(err, rpctypes.ErrLeaseNotFound):
		a.Heartbeat.CompareAndSwap(lease, 0)
	case errors.Is(err, rpctypes.ErrNoSpace):
		err = fmt.Errorf("%w: %w", address.ErrFull, err)
	}
	return seen, done, down, err
}

// Delete deletes the record if it still has this revision. It gives what is there afterwards.
func (a Address) Delete(ctx context.Context, revision int64) (seen address.Seen, done, down bool, err error) {
	return a.commitIfUnchanged(ctx, clientv3.OpDelete(addressKey), revision)
}

// commitIfUnchanged applies op if the record still has this revision, and reads the record back either way.
func (a Address) commitIfUnchanged(ctx context.Context, op clientv3.Op, revision int64) (seen address.Seen, done, down bool, err error) {
	t, err := a.KV.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(addressKey), "=", revision)).
		Then(append([]clientv3.Op{op}, addressReads...)...).
		Else(addressReads...).Commit()
	if err != nil {
		return seen, false, false, fmt.Errorf("etcd: write %s: %w", addressKey, err)
	}
	done = t.Succeeded
	if done {
		t.Responses = t.Responses[1:]
	}
	seen, down, err = a.decodeReads(t)
	return seen, done, down, err
}

// AddressFreed returns a channel that signals when a host gives the virtual IP away, until ctx ends. It may
// miss an event. A client repeats a lost SYN after a second, so the next host should have the address by
// then.
func AddressFreed(ctx context.Context, w clientv3.Watcher) <-chan struct{} {
	freed := make(chan struct{}, 1)
	go func() {
		for again := true; again; again = poll.Sleep(ctx, time.Second) {
			for changes := range w.Watch(ctx, addressKey) {
				for _, e := range changes.Events {
					var r address.Record
					if json.Unmarshal(e.Kv.Value, &r) == nil && r.Gone && len(freed) == 0 {
						freed <- struct{}{}
					}
				}
			}
		}
	}()
	return freed
}

// decodeReads decodes the answers to addressReads: the record, and whether this host is in maintenance.
func (a Address) decodeReads(t *clientv3.TxnResponse) (seen address.Seen, down bool, err error) {
	if found := t.Responses[0].GetResponseRange().Kvs; len(found) > 0 {
		seen.Revision = found[0].ModRevision
		if err := json.Unmarshal(found[0].Value, &seen.Record); err != nil {
			return seen, false, fmt.Errorf("etcd: read %s: %w: %s", addressKey, err, badValueAdvice)
		}
	}
	if found := t.Responses[1].GetResponseRange().Kvs; len(found) > 0 {
		// If it cannot be read, status says so, and the address stays where it is.
		d, err := decodeDowntime(found[0].Value)
		down = err == nil && d.Host == a.Host
	}
	return seen, down, nil
}
