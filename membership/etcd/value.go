package etcd

import (
	"context"
	"encoding/json"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// badValueAdvice is what to do about a value that cannot be read.
const badValueAdvice = "if no other version of suffrage needs it, delete the key"

// loadValue reads and decodes one key. A missing key gives the zero value. If decode fails, the error ends
// with advice.
func loadValue[T any](ctx context.Context, kv clientv3.KV, key, advice string, decode func([]byte) (T, error), opts ...clientv3.OpOption) (T, error) {
	var zero T
	g, err := kv.Get(ctx, key, opts...)
	if err != nil {
		return zero, fmt.Errorf("etcd: read %s: %w", key, err)
	}
	if len(g.Kvs) == 0 {
		return zero, nil
	}
	v, err := decode(g.Kvs[0].Value)
	if err != nil {
		return zero, fmt.Errorf("etcd: read %s: %w: %s", key, err, advice)
	}
	return v, nil
}

// saveAsLeader writes one key only while l still leads. A controller that lost the leadership gets
// ErrLost and writes nothing, even if it was frozen and does not know yet.
func saveAsLeader(ctx context.Context, kv clientv3.KV, l Leadership, key string, v any) error {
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
