package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/request"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// A restore does not always change the cluster ID. etcd derives the ID from the peer URLs and a
// token, so K3s's second restore on a host repeats the ID of the first. But every restore starts
// a new Raft log. So the controller records an index that the log has reached. A log that is
// shorter than its own data say was restored.
const (
	raftIndexKey = "/suffrage/raft-index"
	// minIndexGrowth and indexGrowthPart keep writes rare: the log must grow by 100 entries, and
	// by an eighth.
	minIndexGrowth, indexGrowthPart = 100, 8
	// beforeRestore is appended to the recorded cluster ID. Every version of Suffrage then sees a
	// replaced cluster, however long the new log grows.
	beforeRestore = "-before-restore"
)

// loadRecordAndIndex reads the record and the recorded index at one revision.
func loadRecordAndIndex(ctx context.Context, kv clientv3.KV) (r Record, index uint64, err error) {
	err = compareAndSwap(ctx, kv, nil, []string{recordKey, raftIndexKey}, func(values [][]byte) ([]clientv3.Op, error) {
		if values[0] == nil {
			return nil, nil
		}
		if r, err = decodeRecord(values[0]); err != nil {
			return nil, fmt.Errorf("etcd: read %s: %w: %s", recordKey, err, badValueAdvice)
		}
		index, _ = strconv.ParseUint(string(values[1]), 10, 64) // 0 if there is none
		return nil, nil
	})
	return r, index, err
}

// LoadCheckedRecord is LoadRecord, but changes the cluster ID if a restore kept it. With a
// leadership it stores the result. The recorded index may be newer than v, so observe takes a
// second view before a log counts as too short.
func LoadCheckedRecord(ctx context.Context, kv clientv3.KV, l *Leadership, v membership.View, observe func(context.Context) membership.View) (Record, error) {
	r, reached, err := loadRecordAndIndex(ctx, kv)
	index := leaderIndex(v)
	if err != nil || r.ClusterID != v.ClusterID || index == 0 {
		return r, err
	}
	if index < reached {
		index = leaderIndex(observe(ctx))
	}
	switch {
	case index == 0:
		return r, errors.New("etcd: cannot check for a restore: the leader does not answer")
	case index >= reached:
		if l != nil && index-reached >= max(minIndexGrowth, reached/indexGrowthPart) {
			_ = saveAsLeader(ctx, kv, *l, raftIndexKey, index) // with a full database, the next round tries again
		}
		return r, nil
	}
	r.ClusterID += beforeRestore
	if l == nil {
		return r, nil
	}
	return r, compareAndSwap(ctx, kv, l.Right(), []string{raftIndexKey, recordKey}, func(values [][]byte) ([]clientv3.Op, error) {
		if values[0] == nil { // the owner has just accepted the cluster
			return nil, nil
		}
		writes, err := updateWrites(recordKey, recordKey, values[1], r)
		return append(writes, clientv3.OpDelete(raftIndexKey)), err
	})
}

// leaderIndex returns the leader's Raft index, or 0. A follower's may lag.
func leaderIndex(v membership.View) uint64 {
	for _, m := range v.Members {
		if m.Responding && m.Leader == m.ID {
			return m.RaftIndex
		}
	}
	return 0
}

// CheckAccepted returns an error if the cluster is not the recorded one.
func CheckAccepted(ctx context.Context, kv clientv3.KV) error {
	r, err := LoadRecord(ctx, kv)
	if err != nil || r.ClusterID == "" {
		return err
	}
	g, err := kv.Get(ctx, recordKey, clientv3.WithCountOnly(), clientv3.WithSerializable())
	if err != nil {
		return fmt.Errorf("etcd: read the cluster ID: %w", err)
	}
	if id := ID(g.Header.ClusterId); id != r.ClusterID {
		return advice.Errorf("the cluster was restored or reset; if it is the right one: %s", advice.Run("suffrage cluster accept %s", id))
	}
	return nil
}

// CancelRestoredWork cancels the work that a snapshot brought back, and describes it. A host stays
// in maintenance, because its Node may be cordoned, but it loses its task. Unreadable values stay:
// nobody acts on them.
func CancelRestoredWork(ctx context.Context, kv clientv3.KV, now time.Time) (notes []string, err error) {
	err = compareAndSwap(ctx, kv, nil, []string{rolloutKey, requestKey, downtimeKey, regrowKey}, func(values [][]byte) (writes []clientv3.Op, err error) {
		notes = nil
		var entries []LogEntry
		if r, err := decodeRollout(values[0]); err == nil && r.State == rollout.Running {
			value, err := encodeRollout(values[0], r.Done(rollout.StopRestored(), now, "", false))
			if err != nil {
				return nil, err
			}
			writes = append(writes, clientv3.OpPut(rolloutKey, string(value)))
			notes = append(notes, fmt.Sprintf("stopped %s: %s", r, advice.Run("suffrage rollout status")))
		}
		if q, err := decodeRequest(values[1]); err == nil {
			writes = append(writes, clientv3.OpDelete(requestKey))
			entries = append(entries, endEntry(q, request.End{Outcome: request.Cancelled, Why: "the cluster was restored or reset"}, now))
			notes = append(notes, "cancelled a request; to repeat it: "+q.CommandLine().With("--any-mode").String())
		}
		if values[3] != nil { // of an earlier restore
			writes = append(writes, clientv3.OpDelete(regrowKey))
		}
		if d, err := decodeDowntime(values[2]); err == nil {
			d.Task = ""
			notes = append(notes, fmt.Sprintf("%s is still in maintenance; to end that: %s", d.Host, d.UpCommand()))
			write, err := updateWrites(downtimeKey, downtimeKey, values[2], d)
			if err != nil {
				return nil, err
			}
			writes = append(writes, write...)
		}
		return appendLogWrites(ctx, kv, writes, entries...)
	})
	return notes, err
}

// Accept records this cluster as the right one, after a restore or a reset gave it a new ID. The owner calls
// it, so it needs no leadership. It returns ErrConflict if somebody changed the record meanwhile.
func Accept(ctx context.Context, kv clientv3.KV, clusterID string, voters []string, now time.Time) error {
	g, err := kv.Get(ctx, recordKey)
	if err != nil {
		return fmt.Errorf("etcd: read %s: %w", recordKey, err)
	}
	var rev int64
	if len(g.Kvs) > 0 {
		rev = g.Kvs[0].ModRevision
	}
	next, _ := Next(Record{}, clusterID, voters, now)
	next.Changed = now // everything measured before is of another cluster
	value, err := json.Marshal(next)
	if err != nil {
		return fmt.Errorf("etcd: write %s: %w", recordKey, err)
	}
	if err := noteRecovery(ctx, kv, nil, now); err != nil {
		return err
	}
	unchanged := clientv3.Compare(clientv3.ModRevision(recordKey), "=", rev)
	t, err := kv.Txn(ctx).If(unchanged).Then(clientv3.OpPut(recordKey, string(value)), clientv3.OpDelete(raftIndexKey)).Commit()
	if err != nil {
		return fmt.Errorf("etcd: write %s: %w", recordKey, err)
	}
	if !t.Succeeded {
		return ErrConflict
	}
	return nil
}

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
