package etcd

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/lease"
)

// ForgetOldFleet deletes from a restored datastore what was true only of the old hosts: their locks,
// elections, maintenance, removal requests, open operation and alarms. Marks, settings and history
// stay. No controller may run meanwhile.
func ForgetOldFleet(ctx context.Context, client *clientv3.Client, l Lease) error {
	if _, err := client.AlarmDisarm(ctx, &clientv3.AlarmMember{}); err != nil {
		return fmt.Errorf("etcd: clear the alarms of the old members: %w", err)
	}
	removals, err := loadAnnotations(ctx, client)
	if err != nil {
		return err
	}
	var deletes []clientv3.Op
	for _, key := range []string{l.Key, journalKey, downtimeKey, dataKey, previousKey} {
		deletes = append(deletes, clientv3.OpDelete(key))
	}
	for _, prefix := range []string{standbysDownPrefix, electionPrefix + "/", removerPrefix + "/"} {
		deletes = append(deletes, clientv3.OpDelete(prefix, clientv3.WithPrefix()))
	}
	for _, a := range removals {
		deletes = append(deletes, clientv3.OpDelete(hostsPrefix+a.host+removeSuffix))
	}
	for _, op := range deletes {
		if _, err := client.Do(ctx, op); err != nil {
			return fmt.Errorf("etcd: delete %s: %w", op.KeyBytes(), err)
		}
	}
	// A missing Lease would keep its first taker waiting for a holder that cannot exist.
	seen, err := l.Get(ctx)
	if err != nil {
		return err
	}
	free := lease.Record{
		Term:     seen.Floor + 1,
		Duration: lease.DefaultConfig().Duration,
		Since:    time.Now().UTC().Truncate(time.Microsecond),
	}
	_, err = l.Put(ctx, free, seen.Version)
	return err
}
