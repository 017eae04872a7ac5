package snapshots

import (
	"context"
	"errors"
	"fmt"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/encoding/protowire"
)

// historyEntry is one write in etcd's history. Its slices are valid only during the transaction.
type historyEntry struct {
	revision  mvcc.Revision
	isDeleted bool
	key       []byte
	// encoded is the whole mvccpb.KeyValue.
	encoded []byte
}

// forEachWrite visits the history from its oldest entry on. It fails at an entry that etcd could not decode.
func forEachWrite(ctx context.Context, keys *bolt.Bucket, visit func(historyEntry)) error {
	n := 0
	return keys.ForEach(func(k, v []byte) error {
		if n++; n%every == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		rev := mvcc.BytesToRev(k)
		key, err := decodeKey(v)
		if err != nil {
			return fmt.Errorf("the entry at revision %d.%d is no key and value: %w", rev.Main, rev.Sub, err)
		}
		visit(historyEntry{revision: rev, isDeleted: mvcc.IsTombstone(k), key: key, encoded: v})
		return nil
	})
}

// decodeKey returns the key of an encoded mvccpb.KeyValue. It refuses what proto.Unmarshal refuses, but copies nothing.
func decodeKey(encoded []byte) (key []byte, err error) {
	const keyField = 1
	for len(encoded) > 0 {
		field, kind, n := protowire.ConsumeTag(encoded)
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		if !field.IsValid() {
			return nil, errors.New("a field's number is too large")
		}
		encoded = encoded[n:]
		if field == keyField && kind == protowire.BytesType {
			key, n = protowire.ConsumeBytes(encoded)
		} else {
			n = protowire.ConsumeFieldValue(field, kind, encoded)
		}
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		encoded = encoded[n:]
	}
	return key, nil
}
