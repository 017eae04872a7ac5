package snapshots

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3alarm"
	"go.etcd.io/etcd/server/v3/etcdserver/apply"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"suffrage/internal/base/text"
)

// quietLog makes etcd panic where it would end the process.
var quietLog = zap.NewNop().WithOptions(zap.WithFatalHook(zapcore.WriteThenPanic))

// replayLog applies to a copy of a database what is only in etcd's log, and returns the facts about that.
// etcd acknowledges a write up to 100 ms before it is in the database.
//
// It uses etcd's own code for each request, but starts no server. So it also reads the log of an older
// etcd or of a learner, no lease runs out, and the list of members and etcd's version stay as they are.
func replayLog(ctx context.Context, db, log string) (Facts, error) {
	if log == "" || !wal.Exist(log) {
		return Facts{LogProblem: "it is not in this backup"}, nil
	}
	var requests []*pb.InternalRaftRequest
	err := guarded(func() error {
		applied, err := appliedIndex(db)
		if err == nil {
			requests, err = readLog(log, applied)
		}
		return err
	})
	if err != nil { // the database may be the last copy of the data
		return Facts{LogProblem: text.Clip(text.Line(err.Error()), 200)}, nil
	}
	if len(requests) == 0 {
		return Facts{}, nil
	}
	if _, err := readDatabase(ctx, db); err != nil { // etcd's store trusts it
		return Facts{}, err
	}
	if err := guarded(func() error { return applyRequests(ctx, db, requests) }); err != nil {
		return Facts{}, fmt.Errorf("snapshots: apply etcd's log: %w; to do without its last writes, name the file member/snap/db", err)
	}
	return Facts{Replayed: len(requests)}, nil
}

// appliedIndex is the last entry of the log that the database has.
func appliedIndex(db string) (index uint64, err error) {
	err = view(db, func(tx *bolt.Tx) error {
		if v := value(tx, schema.Meta, schema.MetaConsistentIndexKeyName); v != nil {
			index = binary.BigEndian.Uint64(v)
		}
		return nil
	})
	return index, err
}

// maxLog limits a log, because etcd's reader keeps it in memory. etcd usually keeps five files of 64 MB.
const maxLog = 2 << 30

func logSize(dir string) (size int64) {
	entries, _ := os.ReadDir(dir) // etcd's reader reports that error
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), ".wal") {
			size += info.Size()
		}
	}
	return size
}

// readLog returns the requests after an index. It includes those that are not marked as committed: etcd
// stores that mark late, so they may have been acknowledged.
func readLog(dir string, applied uint64) (requests []*pb.InternalRaftRequest, err error) {
	if size := logSize(dir); size > maxLog {
		return nil, fmt.Errorf("it has %s, and at most %s are read", text.Size(size), text.Size(maxLog))
	}
	marks, err := wal.ValidSnapshotEntries(quietLog, dir)
	if err != nil {
		return nil, err
	}
	usable := slices.DeleteFunc(slices.Clone(marks), func(m *walpb.Snapshot) bool { return m.GetIndex() > applied })
	if len(usable) == 0 {
		return nil, errors.New("it begins after the end of the database")
	}
	w, err := wal.OpenForRead(quietLog, dir, usable[len(usable)-1])
	if err != nil {
		return nil, err
	}
	defer w.Close()
	_, _, entries, err := w.ReadAll()
	if err != nil {
		return nil, err
	}
	last := applied
	for _, e := range entries {
		if last = max(last, e.GetIndex()); e.GetIndex() <= applied || e.GetType() != raftpb.EntryNormal || len(e.Data) == 0 || isV2Request(e.Data) {
			continue
		}
		r := new(pb.InternalRaftRequest)
		if err := proto.Unmarshal(e.Data, r); err != nil {
			return nil, fmt.Errorf("entry %d: %w", e.GetIndex(), err)
		}
		if changesData(r) {
			requests = append(requests, r)
		}
	}
	if last < marks[len(marks)-1].GetIndex() {
		return nil, errors.New("the member was still catching up with its leader")
	}
	return requests, nil
}

// isV2Request reports whether an entry is for the store that etcd had up to 3.5. Both forms of such a
// request have field 2, and no other request does.
func isV2Request(data []byte) bool {
	for len(data) > 0 {
		field, _, n := protowire.ConsumeField(data)
		if n < 0 || field == 2 {
			return n > 0
		}
		data = data[n:]
	}
	return false
}

// changesData is false for reads, for logins, and for requests about the old cluster itself.
func changesData(r *pb.InternalRaftRequest) bool {
	return r.Range == nil && r.Authenticate == nil &&
		r.ClusterVersionSet == nil && r.ClusterMemberAttrSet == nil && r.DowngradeInfoSet == nil && r.DowngradeVersionTest == nil
}

// applyRequests closes nothing after a panic, because etcd may still hold its locks.
func applyRequests(ctx context.Context, db string, requests []*pb.InternalRaftRequest) error {
	tokens, err := auth.NewTokenProvider(quietLog, "", nil, 0)
	if err != nil {
		return err
	}
	be := backend.NewDefaultBackend(quietLog, db)
	alarms, err := v3alarm.NewAlarmStore(quietLog, schema.NewAlarmBackend(quietLog, be))
	if err != nil {
		return errors.Join(err, be.Close())
	}
	cluster := membership.NewCluster(quietLog)
	leases := lease.NewLessor(quietLog, be, cluster, lease.LessorConfig{}) // before the store, which attaches the keys
	store := mvcc.NewStore(quietLog, be, leases, mvcc.StoreConfig{})
	users := auth.NewAuthStore(quietLog, schema.NewAuthBackend(quietLog, be), tokens, 0)
	applier := apply.NewUberApplier(apply.ApplierOptions{
		Logger: quietLog, Backend: be, KV: store, Lessor: leases, AuthStore: users, AlarmStore: alarms, Cluster: cluster,
		RaftStatus: noRaft{}, QuotaBackendBytesCfg: -1, WarningApplyDuration: time.Hour,
	})
	for _, r := range requests {
		if ctx.Err() != nil {
			break
		}
		// A request that fails here has failed for its client too.
		result := applier.Apply(&apply.InternalRaftRequestWrapper{InternalRaftRequest: r, SkipRangeExecution: true}, membership.ApplyBoth)
		if result.Err == nil && result.Physc != nil {
			<-result.Physc // a compaction
		}
	}
	leases.Stop()
	return errors.Join(context.Cause(ctx), store.Close(), users.Close(), be.Close())
}

// noRaft fills the headers of answers that nobody reads.
type noRaft struct{ apply.RaftStatusGetter }

func (noRaft) MemberID() types.ID { return 0 }
func (noRaft) Term() uint64       { return 0 }
