package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// unknownVersion is what to do about a value that cannot be read.
const unknownVersion = "if no other version of suffrage needs it, delete the key"

// get gives what one key holds, the zero value where there is none. The error of one
// that read does not take says what to do about it.
func get[T any](ctx context.Context, kv clientv3.KV, key, mend string, read func([]byte) (T, error), opts ...clientv3.OpOption) (T, error) {
	var zero T
	g, err := kv.Get(ctx, key, opts...)
	if err != nil {
		return zero, fmt.Errorf("etcd: read %s: %w", key, err)
	}
	if len(g.Kvs) == 0 {
		return zero, nil
	}
	v, err := read(g.Kvs[0].Value)
	if err != nil {
		return zero, fmt.Errorf("etcd: read %s: %w: %s", key, err, mend)
	}
	return v, nil
}

// save writes one key only while l still leads. A controller that lost the leadership gets
// ErrLost and writes nothing, even if it was frozen and does not know yet.
func save(ctx context.Context, kv clientv3.KV, l Leadership, key string, v any) error {
	value, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("etcd: write %s: %w", key, err)
	}
	t, err := kv.Txn(ctx).If(l.Held()).Then(clientv3.OpPut(key, string(value))).Commit()
	if err != nil {
		return fmt.Errorf("etcd: write %s: %w", key, err)
	}
	if !t.Succeeded {
		return fmt.Errorf("etcd: write %s: %w", key, ErrLost)
	}
	return nil
}

// setFields returns a stored JSON object with some fields set. The other fields stay, because a
// newer version may have written them.
func setFields(stored []byte, fields map[string]any) map[string]any {
	var old map[string]json.RawMessage
	_ = json.Unmarshal(stored, &old) // an absent or unreadable value has no fields to keep
	out := map[string]any{}
	for name, value := range old {
		out[name] = value
	}
	maps.Copy(out, fields)
	return out
}
