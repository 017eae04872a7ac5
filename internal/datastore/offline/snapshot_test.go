package offline

import (
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"

	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/snapshots"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// killedMember returns a member of three that has one write only in its log, and does not know that it
// was committed.
func killedMember(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "etcd")
	if err := member.Create(dir, "h1", map[string]string{"h1": "unix://h1:1", "h2": "unix://h2:1", "h3": "unix://h3:1"}, "test"); err != nil {
		t.Fatal(err)
	}
	membertest.PutInLog(t, dir, "last", "write")
	return dir
}

// read returns all keys of a snapshot.
func read(t *testing.T, snapshot string) (all map[string]*mvccpb.KeyValue) {
	dir := filepath.Join(t.TempDir(), "etcd")
	must(snapshots.Restore(t.Context(), snapshot, snapshots.RestoreOptions{Dir: dir, Name: "a", Cluster: map[string]string{"a": embed.DefaultInitialAdvertisePeerURLs}}))
	all = map[string]*mvccpb.KeyValue{}
	err := runEtcd(t.Context(), dir, func(s *etcdserver.EtcdServer) error {
		for _, kv := range must(s.Range(t.Context(), &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})).Kvs {
			all[string(kv.Key)] = kv
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestTakeHasTheWholeLog(t *testing.T) {
	dir, file := killedMember(t), filepath.Join(t.TempDir(), "taken.db")
	before := must(LastEntry(dir))
	if err := Take(t.Context(), dir, file, true); err != nil {
		t.Fatal(err)
	}
	if after := must(LastEntry(dir)); after != before || before != (Position{Term: 1, Index: 4}) {
		t.Errorf("the original's log ended at %v, and ends at %v", before, after)
	}
	if got := must(snapshots.Verify(t.Context(), file)).StorageVersion; got != "3.6.0" {
		t.Errorf("the schema is %q, which K3s refuses", got)
	}
	if got := read(t, file)["last"]; string(got.GetValue()) != "write" {
		t.Errorf("the last write is %v", got)
	}
}

func TestMergeRaisesEveryRevision(t *testing.T) {
	taken, merged := filepath.Join(t.TempDir(), "taken.db"), filepath.Join(t.TempDir(), "merged.db")
	if err := Take(t.Context(), killedMember(t), taken, false); err != nil {
		t.Fatal(err)
	}
	kine := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: 5e9}, Kvs: []*mvccpb.KeyValue{
		{Key: []byte("/pod"), Value: []byte("a")}, {Key: []byte("/event"), Value: []byte("b"), Lease: 3600},
	}}
	if err := Merge(t.Context(), taken, kine, merged); err != nil {
		t.Fatal(err)
	}
	all := read(t, merged)
	for _, want := range kine.Kvs {
		if got := all[string(want.Key)]; string(got.GetValue()) != string(want.Value) || got.ModRevision <= 5e9 || (got.Lease == 0) != (want.Lease == 0) {
			t.Errorf("%v became %v", want, got)
		}
	}
	if all["last"] == nil {
		t.Error("etcd's own key is gone")
	}
}
