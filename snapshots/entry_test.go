package snapshots

import (
	"bytes"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

func TestDecodeKeyAgreesWithProtobuf(t *testing.T) {
	someBytes := rapid.SliceOfN(rapid.Byte(), 0, 8)
	entry := rapid.Custom(func(t *rapid.T) []byte {
		return must(proto.Marshal(&mvccpb.KeyValue{
			Key: someBytes.Draw(t, "key"), Value: someBytes.Draw(t, "value"), ModRevision: rapid.Int64().Draw(t, "revision"),
		}))
	})
	oddField := rapid.SampledFrom([][]byte{
		{0x08, 1},                         // the key's number with another type
		{0x80, 0x80, 0x80, 0x80, 0x10, 1}, // the first number that is too large
		{0x3b, 0x0a, 1, 'x', 0x3c},        // a group with a key in it
		{0x3c},                            // the end of a group
	})
	rapid.Check(t, func(t *rapid.T) {
		encoded := bytes.Join(rapid.SliceOfN(rapid.OneOf(entry, oddField, someBytes), 0, 3).Draw(t, "parts"), nil)
		var want mvccpb.KeyValue
		wantErr := proto.Unmarshal(encoded, &want)
		if key, err := decodeKey(encoded); (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(key, want.Key) {
			t.Fatalf("%x has the key %q, %v; want %q, %v", encoded, key, err, want.Key, wantErr)
		}
	})
}
