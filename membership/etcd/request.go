package etcd

import (
	"context"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/strict"
	"suffrage/internal/rules/request"
	"suffrage/membership"
)

const (
	requestKey = "/suffrage/request"
	// permissionKey names the request that is Permitted. It has its own key, as in 0.3.0.
	permissionKey = "/suffrage/permission"
)

// RequestedError means that a request was not stored, because another one is open.
type RequestedError struct{ There membership.Request }

func (e *RequestedError) Error() string {
	return "etcd: there is a request already: " + e.There.String()
}

// LoadRequest returns the owner's open request, or nil.
func LoadRequest(ctx context.Context, kv clientv3.KV) (*membership.Request, error) {
	read, err := readKeys(ctx, kv, clientv3.OpGet(requestKey), clientv3.OpGet(permissionKey))
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w", requestKey, err)
	}
	request, permission := read.Responses[0].GetResponseRange().Kvs, read.Responses[1].GetResponseRange().Kvs
	if len(request) == 0 {
		return nil, nil
	}
	r, err := decodeRequest(request[0].Value)
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w: %s", requestKey, err, badValueAdvice)
	}
	if len(permission) > 0 { // an older version may have left that of an earlier request
		p := decodeSaid[string](permission[0].Value)
		r.Permitted = p != nil && p.Value == r.Command() && p.By == r.By && p.At.Equal(r.At)
	}
	return &r, nil
}

// requestWrites returns the writes of a request and its permission.
func requestWrites(r membership.Request) (writes []clientv3.Op, err error) {
	if r.Permitted {
		if writes, err = jsonWrites(permissionKey, permissionKey, Said[string]{Value: r.Command(), By: r.By, At: r.At}); err != nil {
			return nil, err
		}
	}
	r.Permitted = false
	request, err := jsonWrites(requestKey, requestKey, r)
	return append(writes, request...), err
}

// requestDeletes returns the writes that delete the request and its permission.
func requestDeletes() []clientv3.Op {
	return []clientv3.Op{clientv3.OpDelete(requestKey), clientv3.OpDelete(permissionKey)}
}

// decodeRequest parses and validates a stored request.
func decodeRequest(data []byte) (r membership.Request, err error) {
	if err := strict.Stored(data, maxMark, &r); err != nil {
		return membership.Request{}, err
	}
	if err := r.Validate(); err != nil {
		return membership.Request{}, err
	}
	return r, nil
}

// PutRequest stores the owner's request. If another one is open, it returns a RequestedError. Exception: a
// request for a number of voters may give way (membership.Request.Displaces).
func PutRequest(ctx context.Context, kv clientv3.KV, r membership.Request) error {
	if err := r.Validate(); err != nil {
		return fmt.Errorf("etcd: request: %w", err)
	}
	return guardedUpdate(ctx, kv, nil, requestKey, func(value []byte) ([]clientv3.Op, error) {
		var entries []LogEntry
		if value != nil {
			stored, err := decodeRequest(value)
			switch {
			case err != nil:
				return nil, fmt.Errorf("etcd: there is a request at %s already, and it cannot be read: %w", requestKey, err)
			case !r.Displaces(stored):
				return nil, &RequestedError{stored}
			}
			entries = append(entries, replacedEntry(stored, r))
		}
		writes, err := requestWrites(r)
		if err != nil {
			return nil, err
		}
		return appendLogWrites(ctx, kv, writes, append(entries, LogEntry{r.At, r.By, r.Command(), r.Reason})...)
	})
}

// ClearRequest deletes the request r, and adds its end to the history in the same write. end is nil if r has started
// an operation. It does nothing if r is gone, or if another request is stored.
func ClearRequest(ctx context.Context, kv clientv3.KV, right Right, r membership.Request, end *request.End) error {
	return guardedUpdate(ctx, kv, right, requestKey, func(value []byte) ([]clientv3.Op, error) {
		if value == nil {
			return nil, nil
		}
		stored, err := decodeRequest(value)
		if err != nil {
			return nil, fmt.Errorf("etcd: read %s: %w", requestKey, err)
		}
		if !stored.Same(r) {
			return nil, nil
		}
		if end == nil {
			return requestDeletes(), nil
		}
		return appendLogWrites(ctx, kv, requestDeletes(), endEntry(r, *end, time.Now().UTC()))
	})
}

// endSeparator stands between a request's title and its outcome, as "suffrage history" has it for an operation.
const endSeparator = ": "

// endEntry returns the history's entry for the end of a request. It sorts after the request, also if the clocks differ.
func endEntry(r membership.Request, end request.End, now time.Time) LogEntry {
	if now.Before(r.At) {
		now = r.At
	}
	return LogEntry{At: now, By: r.By, What: r.Title() + endSeparator + string(end.Outcome), Reason: end.Why}
}

// replacedEntry returns the entry for a request that gives way to another. It has that one's time, and so sorts before it.
func replacedEntry(old, next membership.Request) LogEntry {
	old.At = next.At
	return endEntry(old, request.End{Outcome: request.Replaced, Why: next.By + " asked for " + next.Title()}, next.At)
}

// EndsRequest returns the request's title if the entry says that a request has ended with this outcome.
func (w LogEntry) EndsRequest(outcome request.Outcome) (title string, ok bool) {
	return strings.CutSuffix(w.What, endSeparator+string(outcome))
}
