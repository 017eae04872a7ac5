package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/address"
	"suffrage/internal/poll"
)

// addressKey stores which host holds the virtual IP. Older controllers ignore this key.
const addressKey = "/suffrage/address"

// Address is the shared record of who holds the fleet's address, for one host.
type Address struct {
	KV   clientv3.KV
	Host string
}

// Read gives the record through a quorum, and whether this host is down on purpose.
func (a Address) Read(ctx context.Context) (seen address.Seen, down bool, err error) {
	t, err := a.KV.Txn(ctx).Then(addressReads...).Commit()
	if err != nil {
		return address.Seen{}, false, fmt.Errorf("etcd: read %s: %w", addressKey, err)
	}
	return a.reply(t)
}

var addressReads = []clientv3.Op{clientv3.OpGet(addressKey), clientv3.OpGet(downtimeKey)}

// Write replaces the record if it still has this revision; 0 stands for none. It gives what is there
// afterwards.
func (a Address) Write(ctx context.Context, r address.Record, revision int64) (seen address.Seen, done, down bool, err error) {
	value, err := json.Marshal(r)
	if err != nil {
		return seen, false, false, fmt.Errorf("etcd: write %s: %w", addressKey, err)
	}
	t, err := a.KV.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(addressKey), "=", revision)).
		Then(append([]clientv3.Op{clientv3.OpPut(addressKey, string(value))}, addressReads...)...).
		Else(addressReads...).Commit()
	if err != nil {
		return seen, false, false, fmt.Errorf("etcd: write %s: %w", addressKey, err)
	}
	done = t.Succeeded
	if done {
		t.Responses = t.Responses[1:]
	}
	seen, down, err = a.reply(t)
	return seen, done, down, err
}

// AddressFreed tells whenever a host gives the virtual IP away, until ctx ends. It may miss one.
// A client repeats a lost SYN after a second, so the next host should have the address by then.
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

func (a Address) reply(t *clientv3.TxnResponse) (seen address.Seen, down bool, err error) {
	if found := t.Responses[0].GetResponseRange().Kvs; len(found) > 0 {
		seen.Revision = found[0].ModRevision
		if err := json.Unmarshal(found[0].Value, &seen.Record); err != nil {
			return seen, false, fmt.Errorf("etcd: read %s: %w: %s", addressKey, err, unknownVersion)
		}
	}
	if found := t.Responses[1].GetResponseRange().Kvs; len(found) > 0 {
		// If it cannot be read, status says so, and the address stays where it is.
		d, err := readDowntime(found[0].Value)
		down = err == nil && d.Host == a.Host
	}
	return seen, down, nil
}
