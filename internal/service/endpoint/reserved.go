package endpoint

import (
	"bytes"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// The keys from reservedPrefix up to reservedEnd are Suffrage's own: marks, the Lease and the owner's
// requests. A client that wrote them could change who votes.
var reservedPrefix, reservedEnd = []byte("/suffrage/"), []byte("/suffrage0")

// refuseReservedWrite returns a gRPC error if a request writes a reserved key, or is a write that cannot be
// decoded. Reads are allowed, because those keys hold no secret.
func refuseReservedWrite(method string, data []byte) error {
	touches, err := writesReservedKey(method, data)
	switch {
	case err != nil:
		return status.Errorf(codes.InvalidArgument, "suffrage endpoint: %s cannot be read: %v", method, err)
	case touches:
		return status.Errorf(codes.PermissionDenied,
			"suffrage endpoint: keys under %s are not for clients of the datastore: ask a voter itself, with a certificate of the fleet",
			reservedPrefix)
	}
	return nil
}

// writesReservedKey decodes a put, a delete or a transaction, and reports whether it may change a reserved
// key. It is false for all other methods.
func writesReservedKey(method string, data []byte) (bool, error) {
	switch method {
	case pb.KV_Put_FullMethodName:
		r := &pb.PutRequest{}
		err := proto.Unmarshal(data, r)
		return overlapsReservedKeys(r.Key, nil), err
	case pb.KV_DeleteRange_FullMethodName:
		r := &pb.DeleteRangeRequest{}
		err := proto.Unmarshal(data, r)
		return overlapsReservedKeys(r.Key, r.RangeEnd), err
	case pb.KV_Txn_FullMethodName:
		r := &pb.TxnRequest{}
		if err := proto.Unmarshal(data, r); err != nil {
			return false, err
		}
		return txnWritesReservedKey(r, 0)
	}
	return false, nil
}

// maxTxnDepth limits how deeply transactions may be nested.
const maxTxnDepth = 16

// txnWritesReservedKey reports whether either branch of a transaction, or of one nested in it, changes a
// reserved key. It fails beyond maxTxnDepth.
func txnWritesReservedKey(t *pb.TxnRequest, depth int) (bool, error) {
	if depth > maxTxnDepth {
		return false, fmt.Errorf("its transactions are nested %d deep", depth)
	}
	for _, ops := range [][]*pb.RequestOp{t.GetSuccess(), t.GetFailure()} {
		for _, o := range ops {
			if p := o.GetRequestPut(); p != nil && overlapsReservedKeys(p.Key, nil) {
				return true, nil
			}
			if d := o.GetRequestDeleteRange(); d != nil && overlapsReservedKeys(d.Key, d.RangeEnd) {
				return true, nil
			}
			if inner := o.GetRequestTxn(); inner != nil {
				if touches, err := txnWritesReservedKey(inner, depth+1); touches || err != nil {
					return touches, err
				}
			}
		}
	}
	return false, nil
}

// overlapsReservedKeys reports whether a range of keys contains a reserved one. As in etcd, an empty end
// means the single key, and an end of one zero byte means all keys from key on.
func overlapsReservedKeys(key, end []byte) bool {
	switch {
	case len(end) == 0:
		return bytes.HasPrefix(key, reservedPrefix)
	case len(end) == 1 && end[0] == 0:
		return bytes.Compare(key, reservedEnd) < 0
	}
	return bytes.Compare(key, reservedEnd) < 0 && bytes.Compare(reservedPrefix, end) < 0
}
