package etcd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/unknown"
	"suffrage/internal/rules/event"
)

// seenMarksPrefix has a key for each host, with the marks that a leading controller has reported last.
const seenMarksPrefix = "/suffrage/seen-marks/"

// LoadSeenMarks returns the marks that were reported last, by host.
func LoadSeenMarks(ctx context.Context, kv clientv3.KV) (map[string]event.HostMarks, error) {
	r, err := kv.Get(ctx, seenMarksPrefix, clientv3.WithPrefix())
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w", seenMarksPrefix, err)
	}
	seen := map[string]event.HostMarks{}
	for _, stored := range r.Kvs {
		seen[strings.TrimPrefix(string(stored.Key), seenMarksPrefix)] = decodeSeenMarks(stored.Value)
	}
	return seen, nil
}

// decodeSeenMarks takes a missing or damaged value for one without marks. They are then reported once more.
func decodeSeenMarks(value []byte) (marks event.HostMarks) {
	if json.Unmarshal(value, &marks) != nil {
		return event.HostMarks{}
	}
	return marks
}

// SaveSeenMarks stores a host's marks while l still leads. The same transaction adds the changed annotations to the
// history, so a retry adds none twice. A command has made its own entry.
func SaveSeenMarks(ctx context.Context, kv clientv3.KV, l Leadership, host string, marks event.HostMarks, at time.Time) error {
	key := seenMarksPrefix + host
	return guardedUpdate(ctx, kv, l.Right(), key, func(old []byte) ([]clientv3.Op, error) {
		value, err := unknown.Keep(old, marks)
		if err != nil {
			return nil, fmt.Errorf("etcd: write %s: %w", key, err)
		}
		var entries []LogEntry
		for _, c := range event.MarkChanges(host, decodeSeenMarks(old), marks) {
			if c.Source == event.Annotation {
				entries = append(entries, annotationLogEntry(c, at))
			}
		}
		return appendLogWrites(ctx, kv, []clientv3.Op{clientv3.OpPut(key, string(value))}, entries...)
	})
}

// annotationLogEntry has the change as kubectl would take it. Kubernetes does not record who has removed an annotation.
func annotationLogEntry(c event.MarkChange, at time.Time) LogEntry {
	change := "=" + c.Value
	if c.Value == "" {
		change = "-"
	}
	what := fmt.Sprintf("annotate node %s suffrage.io/%s%s", c.Host, c.Mark, change)
	return LogEntry{At: at, By: cmp.Or(c.By, "its Node"), What: what, Reason: c.Reason}
}
