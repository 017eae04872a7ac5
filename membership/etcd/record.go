package etcd

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/strict"
	"suffrage/internal/base/unknown"
	"suffrage/membership"
)

const (
	recordKey = "/suffrage/membership"
	dataKey   = "/suffrage/data"
)

// Record is the membership as Suffrage last knew it. It outlives controllers,
// so that a new one knows whether the voters just changed.
type Record struct {
	ClusterID string `json:"cluster_id"`
	// Members are the IDs of the voters, sorted.
	Members []string `json:"members"`
	// Since is when these voters were first seen.
	Since time.Time `json:"since"`
	// Changed is the last change that was seen; zero when none was.
	Changed time.Time `json:"changed,omitzero"`
}

// Next returns the record after a cluster's voters were seen at now. Another cluster ID leaves the record
// unchanged: a restore has made a new cluster, and only the owner may accept it. The old ID in the restored
// record is what reveals the restore.
//
// A time in the future comes from a host whose clock is ahead. Until then no sample would count and no
// cooldown would end, so Next replaces it with now. That is still later than the real event, and costs a
// window instead of an hour.
func Next(r Record, clusterID string, voters []string, now time.Time) (next Record, changed bool) {
	voters = slices.Sorted(slices.Values(voters))
	switch {
	case clusterID == "" || len(voters) == 0:
		return r, false
	case r.ClusterID == "":
		return Record{ClusterID: clusterID, Members: voters, Since: now}, true
	case r.ClusterID != clusterID:
		return r, false
	case slices.Equal(r.Members, voters):
		inFuture := r.Since.After(now) || r.Changed.After(now)
		r.Since = slices.MinFunc([]time.Time{r.Since, now}, time.Time.Compare)
		r.Changed = slices.MinFunc([]time.Time{r.Changed, now}, time.Time.Compare)
		return r, inFuture
	}
	return Record{ClusterID: clusterID, Members: voters, Since: now, Changed: now}, true
}

// LoadRecord returns the stored membership, or the zero Record.
func LoadRecord(ctx context.Context, kv clientv3.KV) (Record, error) {
	return loadValue(ctx, kv, recordKey, badValueAdvice, decodeRecord)
}

func decodeRecord(data []byte) (r Record, err error) {
	err = strict.Stored(data, maxMark, &r)
	return r, err
}

// SaveRecord writes the record only while l still leads. It also records a reset that the change shows.
func SaveRecord(ctx context.Context, kv clientv3.KV, l Leadership, r Record) error {
	stored, err := loadValue(ctx, kv, recordKey, "", func(data []byte) ([]byte, error) { return data, nil })
	if err != nil {
		return err
	}
	if old, err := decodeRecord(stored); err == nil && wasReset(old, r) {
		if err := noteRecovery(ctx, kv, l.Right(), r.Since); err != nil {
			return err
		}
	}
	value, err := unknown.Keep(stored, r)
	if err != nil {
		return fmt.Errorf("etcd: write %s: %w", recordKey, err)
	}
	return saveAsLeader(ctx, kv, l, recordKey, value)
}

// wasReset reports whether all voters but one have gone at once. K3s's --cluster-reset does that, and keeps the
// cluster's ID. A cluster with a quorum removes one member at a time.
func wasReset(old, next Record) bool {
	stayed := slices.DeleteFunc(slices.Clone(old.Members), func(id string) bool { return !slices.Contains(next.Members, id) })
	return len(old.Members) >= 3 && len(stayed) == 1
}

// LoadData returns the last comparison of the voters' data, or nil.
func LoadData(ctx context.Context, kv clientv3.KV) (*membership.Data, error) {
	return loadValue(ctx, kv, dataKey, badValueAdvice, func(data []byte) (*membership.Data, error) {
		d := &membership.Data{}
		return d, strict.Stored(data, maxMark, d)
	})
}

// SaveData writes a comparison only while l still leads.
func SaveData(ctx context.Context, kv clientv3.KV, l Leadership, d membership.Data) error {
	return saveAsLeader(ctx, kv, l, dataKey, d)
}
