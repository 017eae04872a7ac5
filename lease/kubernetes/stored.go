package kubernetes

import (
	"bytes"
	"errors"
	"fmt"

	coordination "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"suffrage/lease"
)

// StoredKey is EtcdKey for a caller without an API server.
func StoredKey(namespace string) string { return "/registry/leases/" + namespace + "/" + lease.Name }

// protobufPrefix begins every object that an API server stores as protobuf, which is its default.
const protobufPrefix = "k8s\x00"

// DecodeStored returns the record in a value that was read from etcd at StoredKey. Its holder is zero if
// another program has taken the Lease.
func DecodeStored(value []byte) (lease.Record, error) {
	wrapped, isProtobuf := bytes.CutPrefix(value, []byte(protobufPrefix))
	if !isProtobuf {
		return lease.Record{}, errors.New("lease: the API server stores the Lease encrypted or as JSON")
	}
	var wrapper runtime.Unknown
	var l coordination.Lease
	if err := errors.Join(wrapper.Unmarshal(wrapped), l.Unmarshal(wrapper.Raw)); err != nil {
		return lease.Record{}, fmt.Errorf("%w: %w", lease.ErrUnreadable, err)
	}
	r, err := decodeRecord(l)
	if err != nil {
		return lease.Record{}, fmt.Errorf("%w: annotation %s: %w", lease.ErrUnreadable, Annotation, err)
	}
	if isForeign(l, r) {
		r.Holder = lease.Holder{}
	}
	return r, nil
}
