package etcd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// callersPrefix has the callers of the log's entries. They have their own keys, because 0.3.0 rejects
// an entry with a new field.
const callersPrefix = "/suffrage/callers/"

// The values of Caller.Proof.
const (
	ProofLogin     = "login"
	ProofTailscale = "tailscale"
	Unproven       = "unproven"
)

// Caller is who has made a change. It does not depend on the name that they gave.
type Caller struct {
	// User is the proven user, or a tag of Tailscale.
	User string `json:"user,omitempty"`
	// Proof is "login", "tailscale" or "unproven". Services store none, and stored data may lack it.
	Proof string `json:"proof,omitempty"`
}

// UserText returns the caller for a table.
func (c Caller) UserText() string {
	if c.Proof == ProofTailscale {
		return c.User + " (Tailscale)"
	}
	return cmp.Or(c.User, c.Proof, "-")
}

// HistoryEntry is a change and its caller.
type HistoryEntry struct {
	LogEntry
	Caller
}

type callerContextKey struct{}

// WithCaller returns a context in which each new entry of the log gets this caller.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerContextKey{}, c)
}

// callerKeyOf leaves out an entry's index. The entries of one change share a key, because etcd limits the size
// of a transaction.
func callerKeyOf(entryKey string) string {
	return callersPrefix + strings.TrimRight(strings.TrimPrefix(entryKey, wordsPrefix), "0123456789")
}

// deleteCallersBefore deletes the callers of older entries, also of those that an older version has deleted.
func deleteCallersBefore(entryKey string) clientv3.Op {
	return clientv3.OpDelete(callersPrefix, clientv3.WithRange(callerKeyOf(entryKey)))
}

// callerWrites stores the context's caller for new entries.
func callerWrites(ctx context.Context, newKeys []string) (writes []clientv3.Op, err error) {
	caller, ok := ctx.Value(callerContextKey{}).(Caller)
	if !ok {
		return nil, nil
	}
	value, err := json.Marshal(caller)
	if err != nil {
		return nil, fmt.Errorf("etcd: write %s: %w", callersPrefix, err)
	}
	var written []string
	for _, entryKey := range newKeys {
		if key := callerKeyOf(entryKey); !slices.Contains(written, key) {
			written = append(written, key)
			writes = append(writes, clientv3.OpPut(key, string(value)))
		}
	}
	return writes, nil
}

// HistoryEntries is LogEntries with the caller of each entry.
func HistoryEntries(ctx context.Context, kv clientv3.KV, limit int) ([]HistoryEntry, error) {
	newest := newestEntries(limit)
	t, err := readKeys(ctx, kv, clientv3.OpGet(wordsPrefix, newest...), clientv3.OpGet(callersPrefix, newest...))
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w", wordsPrefix, err)
	}
	var errs []error
	callers := map[string]Caller{}
	for _, stored := range t.Responses[1].GetResponseRange().Kvs {
		var c Caller
		if err := json.Unmarshal(stored.Value, &c); err != nil {
			errs = append(errs, fmt.Errorf("etcd: read %s: %w: %s", stored.Key, err, badValueAdvice))
			continue
		}
		callers[string(stored.Key)] = c
	}
	entries := []HistoryEntry{}
	for _, stored := range t.Responses[0].GetResponseRange().Kvs {
		w, err := decodeLogEntry(stored.Key, stored.Value)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		entries = append(entries, HistoryEntry{w, callers[callerKeyOf(string(stored.Key))]})
	}
	return entries, errors.Join(errs...)
}
