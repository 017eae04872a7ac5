package membertest

import (
	"errors"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// PutInLog adds a write to the log of a stopped member, and not to its database. A member is like that
// when it was killed just after it acknowledged the write.
func PutInLog(t testing.TB, dataDir, key, value string) {
	t.Helper()
	dir := filepath.Join(dataDir, "member", "wal")
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil {
		t.Fatal(err)
	}
	from := snapshots[len(snapshots)-1]
	w, err := wal.Open(zap.NewNop(), dir, from)
	if err != nil {
		t.Fatal(err)
	}
	_, state, entries, err1 := w.ReadAll()
	put, err2 := proto.Marshal(&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 1}, Put: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}})
	entry := &raftpb.Entry{Term: new(state.GetTerm()), Index: new(from.GetIndex() + uint64(len(entries)) + 1), Data: put}
	if err := errors.Join(err1, err2, w.Save(state, []*raftpb.Entry{entry}), w.Close()); err != nil {
		t.Fatal(err)
	}
}
