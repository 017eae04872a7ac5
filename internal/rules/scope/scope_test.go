package scope

import (
	"bytes"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	election "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lock "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

var app, other = Prefix{"/app/"}, Prefix{"/app/other/"}

func TestParse(t *testing.T) {
	for prefix, want := range map[string]string{
		"/service/": "", "traefik/": "", "/a/b.c-d_e/": "", "/suffrages/": "", "/reg/": "",
		"": "slash at the end", "/app": "slash at the end", "/a b/": "letters", "/a\n/": "letters", "-x/": "letters",
		"/" + strings.Repeat("a", 199) + "/": "up to 200",
		"/":                                  "Suffrage", "/suffrage/": "Suffrage", "/suffrage/clients/": "Suffrage",
		"/registry/": "Kubernetes", "/registry/secrets/": "Kubernetes", "/bootstrap/": "K3s", "k3s/etcd/": "K3s",
	} {
		p, err := Parse(prefix)
		if want == "" && (err != nil || p.String() != prefix) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", prefix, err, want)
		}
	}
	if (Prefix{}).covers([]byte("k"), nil) {
		t.Error("the zero Prefix covers a key")
	}
}

func get(key, end string) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(key), RangeEnd: []byte(end)}
}

func del(key, end string) *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}
}

func put(key string, lease int64) *pb.PutRequest {
	return &pb.PutRequest{Key: []byte(key), Lease: lease}
}

func watch(key, end string) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key), RangeEnd: []byte(end)}}}
}

func compare(key, end string) *pb.TxnRequest {
	return &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte(key), RangeEnd: []byte(end)}}}
}

func txn(requests ...proto.Message) *pb.TxnRequest {
	t := &pb.TxnRequest{}
	for _, m := range requests {
		op := &pb.RequestOp{}
		switch r := m.(type) {
		case *pb.RangeRequest:
			op.Request = &pb.RequestOp_RequestRange{RequestRange: r}
		case *pb.PutRequest:
			op.Request = &pb.RequestOp_RequestPut{RequestPut: r}
		case *pb.DeleteRangeRequest:
			op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}
		case *pb.TxnRequest:
			op.Request = &pb.RequestOp_RequestTxn{RequestTxn: r}
		}
		t.Success = append(t.Success, op)
	}
	return t
}

type request struct {
	why     string
	m       proto.Message
	allowed bool
}

func requests() []request {
	const etcds = 0x694d8f3a1c2b7e04 // as etcd numbers the leases of Suffrage and K3s
	own, deep := app.newLease(), txn(put("/app/a", 0))
	for range maxDepth {
		deep = txn(deep)
	}
	return []request{
		{"one key", get("/app/a", ""), true},
		{"the whole prefix", get("/app/", "/app0"), true},
		{"a part", get("/app/a", "/app/b"), true},
		{"a name that begins alike", get("/apple/a", ""), false},
		{"the prefix without its slash", get("/app", "/apq"), true},
		{"more than that", get("/app", "/apr"), false},
		{"a delete without the slash", del("/app", "/apq"), false},
		{"one key too many", get("/app/", "/app0\x00"), false},
		{"everything from a key on", get("/app/a", "\x00"), false},
		{"everything", get("\x00", "\x00"), false},
		{"no key", get("", ""), false},
		{"a Secret", get("/registry/secrets/a", ""), false},
		{"a range from the health key", get("health", "z"), false},
		{"a put", put("/app/a", 0), true},
		{"a put with its own lease", put("/app/a", own), true},
		{"a put with a foreign lease", put("/app/a", etcds), false},
		{"a put outside", put("/suffrage/request", own), false},
		{"a delete", del("/app/", "/app0"), true},
		{"a delete up to Suffrage's keys", del("/app/", "/t"), false},
		{"a transaction", txn(get("/app/a", ""), put("/app/b", own), txn(del("/app/c", ""))), true},
		{"a comparison", compare("/app/", "/app0"), true},
		{"a comparison outside", compare("/registry/a", ""), false},
		{"a comparison of a range", compare("/app/", "\x00"), false},
		{"a nested comparison", txn(compare("/registry/a", "")), false},
		{"a nested read", txn(put("/app/a", 0), txn(get("/registry/a", ""))), false},
		{"a nested lease", txn(txn(put("/app/a", etcds))), false},
		{"the other branch", &pb.TxnRequest{Failure: txn(del("/registry/a", "")).Success}, false},
		{"an unknown operation", txn(nil), false},
		{"too deep", deep, false},
		{"a watch", watch("/app/", "/app0"), true},
		{"a watch outside", watch("/registry/", "/registry0"), false},
		{"a watch from a key on", watch("/app/", "\x00"), false},
		{"a watch without a key", watch("", ""), false},
		{"the end of a watch", &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{}}}, true},
		{"a new lease", &pb.LeaseGrantRequest{TTL: 30}, true},
		{"a lease with a chosen ID", &pb.LeaseGrantRequest{TTL: 30, ID: other.newLease()}, false},
		{"revoke its own", &pb.LeaseRevokeRequest{ID: own}, true},
		{"revoke Suffrage's", &pb.LeaseRevokeRequest{ID: etcds}, false},
		{"revoke another prefix's", &pb.LeaseRevokeRequest{ID: other.newLease()}, false},
		{"renew its own", &pb.LeaseKeepAliveRequest{ID: own}, true},
		{"renew a foreign one", &pb.LeaseKeepAliveRequest{ID: etcds}, false},
		{"the keys of its own", &pb.LeaseTimeToLiveRequest{ID: own, Keys: true}, true},
		{"the keys of a foreign one", &pb.LeaseTimeToLiveRequest{ID: etcds, Keys: true}, false},
		{"a lock", &lock.LockRequest{Name: []byte("/app/l"), Lease: own}, true},
		{"a lock on the prefix", &lock.LockRequest{Name: []byte("/app")}, true},
		{"a lock outside", &lock.LockRequest{Name: []byte("/apple"), Lease: own}, false},
		{"a lock with a foreign lease", &lock.LockRequest{Name: []byte("/app/l"), Lease: etcds}, false},
		{"an unlock", &lock.UnlockRequest{Key: []byte("/app/l/1")}, true},
		{"an unlock outside", &lock.UnlockRequest{Key: []byte("/suffrage/policy")}, false},
		{"a campaign", &election.CampaignRequest{Name: []byte("/app/e"), Lease: own}, true},
		{"a campaign outside", &election.CampaignRequest{Name: []byte("/suffrage/e"), Lease: own}, false},
		{"a campaign with a foreign lease", &election.CampaignRequest{Name: []byte("/app/e"), Lease: etcds}, false},
		{"who leads", &election.LeaderRequest{Name: []byte("/app/e")}, true},
		{"who leads outside", &election.LeaderRequest{Name: []byte("/registry")}, false},
		{"a proclamation", &election.ProclaimRequest{Leader: &election.LeaderKey{Key: []byte("/app/e/1"), Lease: own}}, true},
		{"a proclamation outside", &election.ProclaimRequest{Leader: &election.LeaderKey{Name: []byte("/app/e"), Key: []byte("/registry/a")}}, false},
		{"a proclamation with a foreign lease", &election.ProclaimRequest{Leader: &election.LeaderKey{Key: []byte("/app/e/1"), Lease: etcds}}, false},
		{"a resignation", &election.ResignRequest{Leader: &election.LeaderKey{Key: []byte("/app/e/1"), Lease: own}}, true},
		{"a resignation outside", &election.ResignRequest{Leader: &election.LeaderKey{Name: []byte("/app/e"), Key: []byte("/registry/a")}}, false},
		{"a resignation without a leader", &election.ResignRequest{}, false},
		{"list alarms", &pb.AlarmRequest{}, true},
		{"raise an alarm", &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE}, false},
		{"disarm", &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE}, false},
		{"compact everybody's history", &pb.CompactionRequest{Revision: 5}, false},
		{"a snapshot", &pb.SnapshotRequest{}, false},
		{"remove a member", &pb.MemberRemoveRequest{ID: 1}, false},
	}
}

func encode(t testing.TB, m proto.Message) []byte {
	t.Helper()
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestFilter(t *testing.T) {
	for _, r := range requests() {
		if _, err := app.Filter(encode(t, r.m), r.m.ProtoReflect().New().Interface()); (err == nil) != r.allowed {
			t.Errorf("%s: %v, want allowed: %t", r.why, err, r.allowed)
		}
	}
}

func TestEtcdGetsWhatWasChecked(t *testing.T) {
	inside := encode(t, get("/app/a", ""))
	for why, c := range map[string]struct{ data, want []byte }{
		"a key given twice": {append(encode(t, get("/registry/a", "")), inside...), inside},
		"an unknown field":  {protowire.AppendString(protowire.AppendTag(bytes.Clone(inside), 99, protowire.BytesType), "x"), inside},
		"the health check":  {encode(t, get("health", "")), encode(t, &pb.RangeRequest{Key: []byte("/app/"), CountOnly: true})},
	} {
		if got, err := app.Filter(c.data, &pb.RangeRequest{}); err != nil || !bytes.Equal(got, c.want) {
			t.Errorf("%s: %q, %v; want %q", why, got, err, c.want)
		}
	}
}

// Traefik reads and watches "traefik", and must not see "traefik2/".
func TestPrefixWithoutItsSlashIsNarrowed(t *testing.T) {
	for sent, want := range map[proto.Message]proto.Message{get("/app", "/apq"): get("/app/", "/app0"), watch("/app", "/apq"): watch("/app/", "/app0")} {
		if data, err := app.Filter(encode(t, sent), sent); err != nil || string(data) != string(encode(t, want)) {
			t.Errorf("etcd gets %q, want %v: %v", data, want, err)
		}
	}
}

func TestOwnLeases(t *testing.T) {
	own := app.newLease()
	list := &pb.LeaseLeasesResponse{Leases: []*pb.LeaseStatus{{ID: 7}, {ID: own}, {ID: other.newLease()}}}
	if app.OwnLeases(list); len(list.Leases) != 1 || list.Leases[0].ID != own {
		t.Errorf("%v, want only %d", list, own)
	}
}

// FuzzFilter judges by a second method: it finds keys and leases by the names of their fields, and tries
// each range on keys next to the prefix.
func FuzzFilter(f *testing.F) {
	all := requests()
	for i, r := range all {
		f.Add(uint(i), encode(f, r.m))
	}
	f.Fuzz(func(t *testing.T, kind uint, data []byte) {
		m := all[kind%uint(len(all))].m.ProtoReflect()
		out, err := app.Filter(data, m.New().Interface())
		if err != nil {
			return
		}
		sent := m.New()
		if err := proto.Unmarshal(out, sent.Interface()); err != nil {
			t.Fatal(err)
		}
		judge(t, sent)
	})
}

func judge(t *testing.T, m protoreflect.Message) {
	if len(m.GetUnknown()) > 0 {
		t.Errorf("unknown fields in %v", m)
	}
	if k, ok := m.Interface().(interface{ GetKey() []byte }); ok {
		key, end := string(k.GetKey()), ""
		if r, ok := k.(interface{ GetRangeEnd() []byte }); ok {
			end = string(r.GetRangeEnd())
		}
		for _, probe := range []string{key, "/app.\xff", "/app0", "/suffrage/request", "\xff"} {
			if reached := probe == key || probe > key && (end == "\x00" || probe < end); reached && !strings.HasPrefix(probe, "/app/") {
				t.Errorf("%v reaches %q", m, probe)
			}
		}
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Name() == "ID" || f.FullName() == "etcdserverpb.PutRequest.lease":
			if !app.ownsLease(v.Int()) {
				t.Errorf("%v has a foreign lease", m)
			}
		case f.Message() != nil && f.IsList():
			for i := range v.List().Len() {
				judge(t, v.List().Get(i).Message())
			}
		case f.Message() != nil:
			judge(t, v.Message())
		}
		return true
	})
}
