package etcd

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/strict"
	"suffrage/internal/base/unknown"
)

// dryRunKey holds the versions of Suffrage that have decided in dry-run in this fleet.
const dryRunKey = "/suffrage/versions"

// maxDryRuns is how many of them are kept.
const maxDryRuns = 20

// DryRuns are the versions of Suffrage that have decided in dry-run in this fleet, the newest last.
func DryRuns(ctx context.Context, kv clientv3.KV, opts ...clientv3.OpOption) ([]string, error) {
	return loadValue(ctx, kv, dryRunKey, badValueAdvice, func(data []byte) (versions []string, err error) {
		err = strict.JSON(data, maxMark, &versions)
		return versions, err
	}, opts...)
}

// AddDryRun adds a version to DryRuns while l still leads. It writes nothing if the version is there.
func AddDryRun(ctx context.Context, kv clientv3.KV, l Leadership, version string) error {
	old, err := DryRuns(ctx, kv)
	if err != nil || slices.Contains(old, version) {
		return err
	}
	all := append(old, version)
	return saveAsLeader(ctx, kv, l, dryRunKey, all[max(0, len(all)-maxDryRuns):])
}

// dryRunTimesKey holds a dryRunTime for each program and version, such as "etcd 3.6.10".
const dryRunTimesKey = "/suffrage/dry-run"

// maxDryRunTimes is how many of them are kept, for Suffrage, etcd and K3s together.
const maxDryRunTimes = 3 * maxDryRuns

type dryRunTime struct {
	Seconds float64   `json:"seconds"`
	Last    time.Time `json:"last"`
}

// decodeDryRunTime returns no time for an absent or unreadable entry.
func decodeDryRunTime(data []byte) (t dryRunTime) {
	if json.Unmarshal(data, &t) != nil {
		return dryRunTime{}
	}
	return t
}

// loadDryRunTimes reads the dry-run time of each version. It leaves them as JSON, so that a write keeps
// unknown fields.
func loadDryRunTimes(ctx context.Context, kv clientv3.KV) (map[string]json.RawMessage, error) {
	return loadValue(ctx, kv, dryRunTimesKey, badValueAdvice, func(data []byte) (all map[string]json.RawMessage, err error) {
		err = json.Unmarshal(data, &all)
		return all, err
	})
}

// DryRunTimes returns how long controllers have watched each version in dry-run. A key is a
// program and its version, such as "etcd 3.6.10".
func DryRunTimes(ctx context.Context, kv clientv3.KV) (map[string]time.Duration, error) {
	all, err := loadDryRunTimes(ctx, kv)
	out := map[string]time.Duration{}
	for name, entry := range all {
		out[name] = time.Duration(decodeDryRunTime(entry).Seconds * float64(time.Second))
	}
	return out, err
}

// AddDryRunTimes adds to DryRunTimes while l still leads. If there are too many versions, it drops
// those that have not run for the longest time.
func AddDryRunTimes(ctx context.Context, kv clientv3.KV, l Leadership, watched map[string]time.Duration, now time.Time) error {
	all, err := loadDryRunTimes(ctx, kv)
	if err != nil {
		return err
	}
	if all == nil {
		all = map[string]json.RawMessage{}
	}
	for name, d := range watched {
		seconds := decodeDryRunTime(all[name]).Seconds + d.Round(time.Second).Seconds()
		if all[name], err = unknown.Keep(all[name], dryRunTime{seconds, now}); err != nil {
			return err
		}
	}
	oldestFirst := slices.SortedFunc(maps.Keys(all), func(a, b string) int {
		return decodeDryRunTime(all[a]).Last.Compare(decodeDryRunTime(all[b]).Last)
	})
	for _, name := range oldestFirst[:max(0, len(all)-maxDryRunTimes)] {
		delete(all, name)
	}
	return saveAsLeader(ctx, kv, l, dryRunTimesKey, all)
}
