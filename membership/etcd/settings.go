package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/unknown"
)

// settingsKey has the shared settings.
const settingsKey = "/suffrage/settings"

// maxSettings bounds the value, in bytes. All keys together take less than 2 KiB.
const maxSettings = 16 << 10

// ErrBadSettings means that the stored settings cannot be read. The next change replaces them.
var ErrBadSettings = advice.Errorf("the shared settings in etcd are unreadable: set them again with %s", advice.Run("suffrage config set"))

type storedSettings struct {
	Values map[string]string `json:"values"`
}

// decodeSettings parses the shared settings, or returns ErrBadSettings.
func decodeSettings(data []byte) (map[string]string, error) {
	var stored storedSettings
	if len(data) > maxSettings || json.Unmarshal(data, &stored) != nil {
		return nil, ErrBadSettings
	}
	return stored.Values, nil
}

// LoadSettings returns the shared settings by key. Every host can write them, so the caller must check them.
func LoadSettings(ctx context.Context, kv clientv3.KV) (map[string]string, error) {
	got, err := kv.Get(ctx, settingsKey)
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w", settingsKey, err)
	}
	if len(got.Kvs) == 0 {
		return nil, nil
	}
	return decodeSettings(got.Kvs[0].Value)
}

// UpdateSettings lets change edit the shared settings, and stores them unless somebody else changed them
// meanwhile. Then it starts again. Each changed key gets an entry in the history, with the time, the person
// and the reason of by.
func UpdateSettings(ctx context.Context, kv clientv3.KV, by LogEntry, change func(values map[string]string) error) error {
	err := guardedUpdate(ctx, kv, nil, settingsKey, func(stored []byte) ([]clientv3.Op, error) {
		old, err := decodeSettings(stored)
		if err != nil {
			stored = nil
		}
		next := map[string]string{}
		maps.Copy(next, old)
		if err := change(next); err != nil || maps.Equal(old, next) {
			return nil, err
		}
		value, err := unknown.Keep(stored, storedSettings{next})
		if err == nil && len(value) > maxSettings {
			err = advice.Errorf("%s would have more than %d bytes: unset the unknown keys that %s names",
				settingsKey, maxSettings, advice.Run("suffrage config show"))
		}
		if err != nil {
			return nil, err
		}
		return appendLogWrites(ctx, kv, []clientv3.Op{clientv3.OpPut(settingsKey, string(value))}, settingsLogEntries(old, next, by)...)
	})
	return addCheckAdvice(err, advice.Run("suffrage config show"))
}

// settingsLogEntries returns one log entry for each setting that was set, changed or unset.
func settingsLogEntries(old, next map[string]string, by LogEntry) (words []LogEntry) {
	for _, key := range slices.Sorted(maps.Keys(next)) {
		if was, had := old[key]; !had || was != next[key] {
			by.What = "config set " + key + " " + next[key]
			words = append(words, by)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(old)) {
		if _, has := next[key]; !has {
			by.What = fmt.Sprintf("config unset %.100s", key)
			words = append(words, by)
		}
	}
	return words
}
