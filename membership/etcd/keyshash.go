package etcd

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	// maxPageKeys is the page size of Kubernetes' own lists.
	maxPageKeys = 500
	// maxPageBytes bounds the memory for one page.
	maxPageBytes = 16 << 20
)

// KeysHash is a hash of the keys and values that exist at one revision. Their order does not matter, because a running
// member gives them by key, and a database file by revision.
type KeysHash struct{ combined [sha256.Size]byte }

// Add takes in one key.
func (h *KeysHash) Add(kv *mvccpb.KeyValue) {
	var numbers []byte
	for _, n := range []int64{kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, int64(len(kv.Key))} {
		numbers = binary.AppendVarint(numbers, n)
	}
	one := sha256.New()
	one.Write(numbers)
	one.Write(kv.Key)
	one.Write(kv.Value)
	subtle.XORBytes(h.combined[:], h.combined[:], one.Sum(nil))
}

// String hashes once more. Otherwise the results for two revisions would reveal the hash of a single Secret.
func (h *KeysHash) String() string {
	sum := sha256.Sum256(h.combined[:])
	return hex.EncodeToString(sum[:])
}

// KeysHasher returns the KeysHash of a host's voter at a revision. That host computes it, so the data stay there.
type KeysHasher func(ctx context.Context, host string, revision int64) (string, error)

// HashKeys returns the KeysHash of the member at cfg's only endpoint. It reads in pages, so unlike etcd's HashKV it pauses
// no write. It needs no quorum.
func HashKeys(ctx context.Context, cfg Config, revision int64) (string, error) {
	client, err := cfg.Client()
	if err != nil {
		return "", err
	}
	defer client.Close() // it has only read
	kv := pb.NewKVClient(client.ActiveConnection())

	var hash KeysHash
	next := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision, Serializable: true, Limit: maxPageKeys}
	for {
		page, err := kv.Range(ctx, next, grpc.MaxCallRecvMsgSize(maxPageBytes))
		if status.Code(err) == codes.ResourceExhausted && next.Limit > 1 {
			next.Limit /= 2
			continue
		}
		if err != nil {
			return "", fmt.Errorf("etcd: read revision %d from %s: %w", revision, cfg.Endpoints[0], err)
		}
		for _, entry := range page.Kvs {
			hash.Add(entry)
			next.Key = append(entry.Key, 0)
		}
		if !page.More {
			return hash.String(), nil
		}
		if proto.Size(page) < maxPageBytes/4 {
			next.Limit = min(2*next.Limit, maxPageKeys)
		}
	}
}
