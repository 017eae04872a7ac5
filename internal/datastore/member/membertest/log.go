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
	w, state, last := openLog(t, dataDir)
	put, err := proto.Marshal(&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 1},
		Put: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}})
	entry := &raftpb.Entry{Term: new(state.GetTerm()), Index: new(last + 1), Data: put}
	if err := errors.Join(err, w.Save(state, []*raftpb.Entry{entry}), w.Close()); err != nil {
		t.Fatal(err)
	}
}

// CommitLog marks the whole log of a stopped member as committed, as its cluster would at its next start. A member that
// starts alone drops the entries whose commit it had not recorded.
func CommitLog(t testing.TB, dataDir string) {
	t.Helper()
	w, state, last := openLog(t, dataDir)
	state.Commit = &last
	if err := errors.Join(w.Save(state, nil), w.Close()); err != nil {
		t.Fatal(err)
	}
}

// openLog opens a stopped member's log for writing. last is the index of its last entry.
func openLog(t testing.TB, dataDir string) (w *wal.WAL, state *raftpb.HardState, last uint64) {
	t.Helper()
	dir := filepath.Join(dataDir, "member", "wal")
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil {
		t.Fatal(err)
	}
	from := snapshots[len(snapshots)-1]
	if w, err = wal.Open(zap.NewNop(), dir, from); err != nil {
		t.Fatal(err)
	}
	_, state, entries, err := w.ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	return w, state, from.GetIndex() + uint64(len(entries))
}
