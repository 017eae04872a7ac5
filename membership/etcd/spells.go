package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/unknown"
	"suffrage/membership/control"
)

// spellsKey holds the part of the hosts' records that only the controller sees.
const spellsKey = "/suffrage/spells"

// storedSpells has each spell twice: decoded, and as JSON, because a newer version may have added fields.
type storedSpells struct {
	spells []control.Spell
	texts  []json.RawMessage
}

func loadStoredSpells(ctx context.Context, kv clientv3.KV) (storedSpells, error) {
	return loadValue(ctx, kv, spellsKey, "", func(data []byte) (storedSpells, error) { return decodeSpells(data), nil })
}

// decodeSpells takes a damaged value for empty, so that it stops no round and the next save repairs it.
func decodeSpells(data []byte) (s storedSpells) {
	if json.Unmarshal(data, &s.spells) != nil || json.Unmarshal(data, &s.texts) != nil ||
		slices.ContainsFunc(s.spells, func(s control.Spell) bool { return s.From.IsZero() }) {
		return storedSpells{}
	}
	return s
}

// LoadSpells returns the saved spells: the periods in the hosts' records that only the controller sees, such
// as maintenance.
func LoadSpells(ctx context.Context, kv clientv3.KV) ([]control.Spell, error) {
	s, err := loadStoredSpells(ctx, kv)
	return s.spells, err
}

// SaveSpells replaces the spells while l still leads. It keeps their unknown fields, and the last recovery, which
// the caller may not have read yet.
func SaveSpells(ctx context.Context, kv clientv3.KV, l Leadership, all []control.Spell) error {
	old, err := loadStoredSpells(ctx, kv)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(old.spells, isRecovery); i >= 0 && !slices.ContainsFunc(all, old.spells[i].Same) {
		all = append(slices.DeleteFunc(slices.Clone(all), isRecovery), old.spells[i])
	}
	out := make([]any, len(all))
	for i, s := range all {
		out[i] = s
		if j := slices.IndexFunc(old.spells, s.Same); j >= 0 {
			if out[i], err = unknown.Keep(old.texts[j], s); err != nil {
				return fmt.Errorf("etcd: write %s: %w", spellsKey, err)
			}
		}
	}
	return saveAsLeader(ctx, kv, l, spellsKey, out)
}

// recoveryKind marks the moment of a restore or a reset. Package control excuses the restarts around it.
const recoveryKind control.SpellKind = "recovery"

func isRecovery(s control.Spell) bool { return s.Kind == recoveryKind }

// noteRecovery records a restore or a reset in the place of an earlier one.
func noteRecovery(ctx context.Context, kv clientv3.KV, right Right, at time.Time) error {
	return compareAndSwap(ctx, kv, right, []string{spellsKey}, func(values [][]byte) ([]clientv3.Op, error) {
		out := []any{control.Spell{Kind: recoveryKind, From: at, To: at}}
		old := decodeSpells(values[0])
		for i, s := range old.spells {
			if !isRecovery(s) {
				out = append(out, old.texts[i])
			}
		}
		value, err := json.Marshal(out)
		return []clientv3.Op{clientv3.OpPut(spellsKey, string(value))}, err
	})
}

// EndedMaintenance returns the maintenance that the log of the owner's requests shows as ended. A new
// leader needs it, because the previous one may have gone down with its own host.
func EndedMaintenance(ctx context.Context, kv clientv3.KV) ([]control.Spell, error) {
	entries, err := LogEntries(ctx, kv, MaxLogEntries)
	if entries == nil { // otherwise the error is about single damaged entries
		return nil, err
	}
	var out []control.Spell
	since := map[string]time.Time{}
	for _, w := range slices.Backward(entries) {
		if host, begins := parseMaintenance(w); begins {
			since[host] = w.At
		} else if host != "" && !since[host].IsZero() {
			out = append(out, control.Spell{Host: host, Kind: control.InMaintenance, From: since[host], To: w.At})
			delete(since, host)
		}
	}
	return out, nil
}
