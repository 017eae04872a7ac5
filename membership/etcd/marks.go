package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/strict"
	"suffrage/internal/base/unknown"
	"suffrage/membership"
)

const (
	hostsPrefix = "/suffrage/hosts/"
	markSuffix  = "/mark"
	maxMarks    = 2000
	maxMark     = 4 << 10 // bytes of one mark
)

// ErrConflict means that somebody else wrote the same key at the same time,
// several times over. Nothing was written.
var ErrConflict = errors.New("etcd: somebody else keeps changing this; run it again")

// Marks returns the owner's marks, such as pinned or ineligible, by host name. If some are unreadable, it
// returns an error that names the keys, and the others for display.
func Marks(ctx context.Context, kv clientv3.KV) (map[string]membership.Mark, error) {
	r, err := kv.Get(ctx, hostsPrefix, clientv3.WithPrefix(), clientv3.WithLimit(maxMarks))
	if err != nil {
		return nil, fmt.Errorf("etcd: read marks: %w", err)
	}
	if r.More {
		return nil, fmt.Errorf("etcd: read marks: more than %d keys under %s", maxMarks, hostsPrefix)
	}
	marks, witnesses := map[string]membership.Mark{}, map[string]*membership.Say{}
	var errs []error
	for _, kv := range r.Kvs {
		if name, ok := strings.CutSuffix(strings.TrimPrefix(string(kv.Key), hostsPrefix), witnessSuffix); ok {
			witnesses[name] = decodeWitness(kv.Value)
		}
		name, ok := strings.CutSuffix(strings.TrimPrefix(string(kv.Key), hostsPrefix), markSuffix)
		if !ok || strings.Contains(name, "/") {
			continue // another kind of key, perhaps of a newer version
		}
		var m membership.Mark
		if err := strict.Stored(kv.Value, maxMark, &m); err != nil {
			errs = append(errs, advice.Errorf("etcd: mark at %s: %w: set it again with '%s'", kv.Key, err, advice.Run("suffrage host")))
			continue
		}
		marks[name] = m
	}
	for name, say := range witnesses {
		m := marks[name]
		m.Witness = say
		marks[name] = m
	}
	return marks, errors.Join(errs...)
}

// UpdateMark changes one host's mark by compare-and-swap. change gets the present mark, or the zero Mark,
// and returns the new one. Its error cancels the update. The caller checks that the host exists. If the
// write gets no answer, it may still be done: read the marks again.
func UpdateMark(ctx context.Context, kv clientv3.KV, host string, change func(membership.Mark) (membership.Mark, error)) (membership.Mark, error) {
	marks, err := UpdateMarks(ctx, kv, []string{host}, change)
	return marks[host], err
}

// MaxMarkUpdates is how many hosts UpdateMarks takes. etcd allows 128 changes in one transaction.
const MaxMarkUpdates = 20

// UpdateMarks is UpdateMark for several hosts, in one transaction. It returns the new marks by host.
func UpdateMarks(ctx context.Context, kv clientv3.KV, hosts []string, change func(membership.Mark) (membership.Mark, error)) (map[string]membership.Mark, error) {
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts))) // a transaction may write a key only once
	var keys []string
	for _, host := range hosts {
		keys = append(keys, hostsPrefix+host+markSuffix, hostsPrefix+host+witnessSuffix)
	}
	marks := map[string]membership.Mark{}
	err := compareAndSwap(ctx, kv, nil, keys, func(values [][]byte) ([]clientv3.Op, error) {
		var writes []clientv3.Op
		var entries []LogEntry
		for i, host := range hosts {
			var old membership.Mark
			mark, witness := values[2*i], values[2*i+1]
			if strict.Stored(mark, maxMark, &old) != nil { // this is how the owner repairs it
				old, mark = membership.Mark{}, nil
			}
			old.Witness = decodeWitness(witness)
			next, err := change(old)
			if err != nil {
				return nil, err
			}
			write, err := markWrites(host, mark, witness, old, next)
			if err != nil {
				return nil, err
			}
			marks[host] = next
			writes = append(writes, write...)
			entries = append(entries, markLogEntries(host, old, next)...)
		}
		return appendLogWrites(ctx, kv, writes, entries...)
	})
	if err != nil {
		return nil, addCheckAdvice(err, advice.Run("suffrage host list"))
	}
	return marks, nil
}

// markWrites returns the writes that store a host's mark. The witness mark has its own key. If only that
// mark has changed, the other key stays as it is. mark and witness are the stored values.
func markWrites(host string, mark, witness []byte, old, next membership.Mark) (writes []clientv3.Op, err error) {
	if next.Witness != old.Witness {
		writes, err = updateWrites(hostsPrefix+host+witnessSuffix, "mark of "+host, witness, next.Witness)
		old.Witness = next.Witness
		if err != nil || next == old {
			return writes, err
		}
	}
	next.Witness = nil
	others, err := updateWrites(hostsPrefix+host+markSuffix, "mark of "+host, mark, next)
	return append(writes, others...), err
}

// jsonWrites returns the write of v as JSON, for a transaction. It refuses more than maxMark bytes, because
// readers would. what names the value in errors.
func jsonWrites(key, what string, v any) ([]clientv3.Op, error) {
	return updateWrites(key, what, nil, v)
}

// updateWrites is jsonWrites for a change of the stored record. It keeps that record's unknown fields.
func updateWrites[T any](key, what string, stored []byte, v T) ([]clientv3.Op, error) {
	value, err := unknown.Keep(stored, v)
	if err != nil {
		return nil, fmt.Errorf("etcd: write %s: %w", what, err)
	}
	if len(value) > maxMark {
		return nil, fmt.Errorf("etcd: %s is %d bytes; at most %d: shorten the reason", what, len(value), maxMark)
	}
	return []clientv3.Op{clientv3.OpPut(key, string(value))}, nil
}
