package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/strict"
	"suffrage/membership"
)

const (
	wordsPrefix = "/suffrage/words/"
	// MaxLogEntries is how many entries the log of the owner's requests keeps.
	MaxLogEntries = 500
)

// LogEntry is one entry in the log of the owner's requests.
type LogEntry struct {
	At     time.Time `json:"at"`
	By     string    `json:"by"`
	What   string    `json:"what"` // as the command has it: "mode active", "host pin h1"
	Reason string    `json:"reason,omitempty"`
}

// appendLogWrites adds entries for the log of the owner's requests to writes, so that a change and its entry
// are committed together. It also adds deletes of the oldest entries beyond MaxLogEntries.
func appendLogWrites(ctx context.Context, kv clientv3.KV, writes []clientv3.Op, entries ...LogEntry) ([]clientv3.Op, error) {
	if len(entries) == 0 {
		return writes, nil
	}
	kept, err := kv.Get(ctx, wordsPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly(),
		clientv3.WithSort(clientv3.SortByKey, clientv3.SortAscend))
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w", wordsPrefix, err)
	}
	// Two changes can read the same revision in the same second, so a random number keeps their keys apart.
	change := fmt.Sprintf("%016x-%08x", kept.Header.Revision, rand.Uint32())
	var keys []string
	for i, w := range entries {
		value, err := json.Marshal(w)
		if err != nil {
			return nil, fmt.Errorf("etcd: write %s: %w", wordsPrefix, err)
		}
		// The revision and the index keep entries of the same second in order.
		key := fmt.Sprintf("%s%s-%s-%02d", wordsPrefix, w.At.UTC().Format("20060102t150405"), change, i)
		keys = append(keys, key)
		writes = append(writes, clientv3.OpPut(key, string(value)))
	}
	// etcd takes 128 changes in one transaction; what is left goes next time.
	surplus, oldest := min(len(kept.Kvs)+len(entries)-MaxLogEntries, 50), slices.Min(keys)
	for i, entry := range kept.Kvs {
		if i >= surplus {
			oldest = min(oldest, string(entry.Key))
			break
		}
		writes = append(writes, clientv3.OpDelete(string(entry.Key)))
	}
	// In a new log, another change may have added an older entry since the read above. It has to keep its caller.
	if surplus > 0 {
		writes = append(writes, deleteCallersBefore(oldest))
	}
	callers, err := callerWrites(ctx, keys)
	return append(writes, callers...), err
}

// newestEntries returns the options that read the end of the log.
func newestEntries(limit int) []clientv3.OpOption {
	return []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithLimit(int64(min(max(limit, 1), MaxLogEntries))),
		clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend)}
}

func decodeLogEntry(key, value []byte) (w LogEntry, err error) {
	if err := strict.Stored(value, maxMark, &w); err != nil {
		return w, fmt.Errorf("etcd: read %s: %w: %s", key, err, badValueAdvice)
	}
	return w, nil
}

// LogEntries returns up to limit entries from the log of the owner's requests, the newest first. If some are
// unreadable, it returns the others and an error that names the keys.
func LogEntries(ctx context.Context, kv clientv3.KV, limit int) ([]LogEntry, error) {
	g, err := kv.Get(ctx, wordsPrefix, newestEntries(limit)...)
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w", wordsPrefix, err)
	}
	out, errs := []LogEntry{}, []error{}
	for _, kv := range g.Kvs {
		w, err := decodeLogEntry(kv.Key, kv.Value)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		out = append(out, w)
	}
	return out, errors.Join(errs...)
}

// markLogEntries returns one log entry for each part of a host's mark that was set anew.
func markLogEntries(host string, old, next membership.Mark) (out []LogEntry) {
	for _, s := range []struct {
		old, next *membership.Say
		yes, no   string
	}{
		{old.Eligible, next.Eligible, "host eligible", "host ineligible"},
		{old.Pinned, next.Pinned, "host pin", "host unpin"},
		{old.Witness, next.Witness, "host witness", "host unwitness"},
		{old.Cleared, next.Cleared, "clear-quarantine", "clear-quarantine"},
	} {
		if s.next == nil || s.next == s.old {
			continue
		}
		what := s.yes
		if !s.next.Value {
			what = s.no
		}
		out = append(out, LogEntry{s.next.At, s.next.By, what + " " + host, s.next.Reason})
	}
	return out
}

// policyLogEntries returns one log entry for each part of the policy that was set anew.
func policyLogEntries(old, next Policy) (out []LogEntry) {
	if m := next.Mode; m != nil && m != old.Mode {
		out = append(out, LogEntry{m.At, m.By, "mode " + m.Value, m.Reason})
	}
	if p := next.Placement; p != nil && p != old.Placement {
		out = append(out, LogEntry{p.At, p.By, "placement " + string(p.Value), p.Reason})
	}
	if d := next.Drain; d != nil && d != old.Drain {
		out = append(out, LogEntry{d.At, d.By, fmt.Sprintf("drain %t", d.Value), d.Reason})
	}
	if d := next.Defrag; d != nil && d != old.Defrag {
		out = append(out, LogEntry{d.At, d.By, fmt.Sprintf("defrag %t", d.Value), d.Reason})
	}
	if s := next.ReplaceSilent; s != nil && s != old.ReplaceSilent {
		out = append(out, LogEntry{s.At, s.By, "replace-silent-after " + s.Value.String(), s.Reason})
	}
	if p := next.Paused; p != nil && p != old.Paused {
		what := "resume"
		if p.Value {
			what = "pause"
		}
		out = append(out, LogEntry{p.At, p.By, what, p.Reason})
	}
	if s := next.Stop; s != nil && s != old.Stop { // an undo that comes with it only permits it
		out = append(out, LogEntry{s.At, s.By, "operations stop " + s.Operation, s.Reason})
	} else if u := next.Undo; u != nil && u != old.Undo {
		out = append(out, LogEntry{u.At, u.By, "operations undo " + u.Value, u.Reason})
	}
	if t := next.Target; t != nil && t != old.Target {
		out = append(out, LogEntry{t.At, t.By, fmt.Sprintf("target %d", t.Value), t.Reason})
	}
	return out
}

// SaveLogEntry adds an entry to the log of the owner's requests, for a change that needed no write of its own.
func SaveLogEntry(ctx context.Context, kv clientv3.KV, w LogEntry) error {
	writes, err := appendLogWrites(ctx, kv, nil, w)
	if err == nil {
		_, err = kv.Txn(ctx).Then(writes...).Commit()
	}
	return err
}

// LogRevision returns etcd's revision of the newest entry in the log of the owner's requests, or 0. A request
// and its entry are one write, so each request raises it.
func LogRevision(ctx context.Context, kv clientv3.KV) (int64, error) {
	g, err := kv.Get(ctx, wordsPrefix, append(clientv3.WithLastRev(), clientv3.WithKeysOnly())...)
	if err != nil {
		return 0, fmt.Errorf("etcd: read %s: %w", wordsPrefix, err)
	}
	if len(g.Kvs) == 0 {
		return 0, nil
	}
	return g.Kvs[0].ModRevision, nil
}

// LogEntryAfter returns the first entry that the log got after a revision, or nil.
func LogEntryAfter(ctx context.Context, kv clientv3.KV, revision int64) (*LogEntry, error) {
	g, err := kv.Get(ctx, wordsPrefix, append(clientv3.WithFirstRev(), clientv3.WithMinModRev(revision+1))...)
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w", wordsPrefix, err)
	}
	if len(g.Kvs) == 0 {
		return nil, nil
	}
	w, err := decodeLogEntry(g.Kvs[0].Key, g.Kvs[0].Value)
	if err != nil {
		return nil, err
	}
	return &w, nil
}

type logRevisionKey struct{}

// IfLogEndsAt returns a context in which a change of marks, policy or request fails with ErrConflict if the
// log has an entry after the revision. etcd checks that with the write, so only one of two such changes succeeds.
func IfLogEndsAt(ctx context.Context, revision int64) context.Context {
	return context.WithValue(ctx, logRevisionKey{}, revision)
}

// logConditions returns the condition of IfLogEndsAt, if the context has one.
func logConditions(ctx context.Context) []clientv3.Cmp {
	revision, ok := ctx.Value(logRevisionKey{}).(int64)
	if !ok {
		return nil
	}
	return []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(wordsPrefix), "<", revision+1).WithPrefix()}
}
