package endpoint

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	lock "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// etcdServices are all that etcd registers on a client port: server/etcdserver/api/v3rpc/grpc.go and server/embed/serve.go.
var etcdServices = []protoreflect.FullName{
	"etcdserverpb.KV", "etcdserverpb.Watch", "etcdserverpb.Lease", "etcdserverpb.Cluster", "etcdserverpb.Maintenance", "etcdserverpb.Auth",
	"v3lockpb.Lock", "v3electionpb.Election", "grpc.health.v1.Health",
}

// etcdCalls are their methods. A method without a request would reach beyond a prefix, and is refused. In a request
// <text> is in base64, LEASE is a new lease, and REV the revision of the key /app/e/1.
var etcdCalls = map[string]struct {
	paths, request, want string
}{
	"KV/Range":       {"kv/range", `{"key":</app/e/1>}`, `"count":"1"`},
	"KV/RangeStream": {"", `{"key":</app/e/1>}`, `"count":"1"`},
	"KV/Put":         {"kv/put", `{"key":</app/k>}`, `"revision"`},
	"KV/DeleteRange": {"kv/deleterange", `{"key":</app/e/1>}`, `"deleted":"1"`},
	"KV/Txn":         {"kv/txn", `{"success":[{"requestPut":{"key":</app/k>}}]}`, `"response_put"`},
	"KV/Compact":     {paths: "kv/compaction"},
	"Watch/Watch":    {"watch", `{"create_request":{"key":</app/k>}}`, `"created":true`},

	"Lease/LeaseGrant":      {"lease/grant", `{"TTL":60}`, `"TTL":"60"`},
	"Lease/LeaseRevoke":     {"lease/revoke kv/lease/revoke", `{"ID":LEASE}`, `"revision"`},
	"Lease/LeaseKeepAlive":  {"lease/keepalive", `{"ID":LEASE}`, `"TTL":"600"`},
	"Lease/LeaseTimeToLive": {"lease/timetolive kv/lease/timetolive", `{"ID":LEASE}`, `"grantedTTL":"600"`},
	"Lease/LeaseLeases":     {"lease/leases kv/lease/leases", `{}`, `"leases"`},

	"Cluster/MemberList":    {"cluster/member/list", `{}`, `:2479"`},
	"Cluster/MemberAdd":     {paths: "cluster/member/add"},
	"Cluster/MemberRemove":  {paths: "cluster/member/remove"},
	"Cluster/MemberUpdate":  {paths: "cluster/member/update"},
	"Cluster/MemberPromote": {paths: "cluster/member/promote"},

	"Maintenance/Alarm":      {"maintenance/alarm", `{}`, `"header"`},
	"Maintenance/Status":     {"maintenance/status", `{}`, `"dbSize"`},
	"Maintenance/Defragment": {paths: "maintenance/defragment"},
	"Maintenance/Hash":       {paths: "maintenance/hash"},
	"Maintenance/HashKV":     {paths: "maintenance/hashkv"},
	"Maintenance/Snapshot":   {paths: "maintenance/snapshot"},
	"Maintenance/MoveLeader": {paths: "maintenance/transfer-leadership"},
	"Maintenance/Downgrade":  {paths: "maintenance/downgrade"},

	"Auth/AuthStatus":           {"auth/status", `{}`, `{"header":{}}`},
	"Auth/Authenticate":         {"auth/authenticate", `{"name":"root","password":"p"}`, "etcdserver:authenticationisnotenabled"},
	"Auth/AuthEnable":           {paths: "auth/enable"},
	"Auth/AuthDisable":          {paths: "auth/disable"},
	"Auth/UserAdd":              {paths: "auth/user/add"},
	"Auth/UserGet":              {paths: "auth/user/get"},
	"Auth/UserList":             {paths: "auth/user/list"},
	"Auth/UserDelete":           {paths: "auth/user/delete"},
	"Auth/UserChangePassword":   {paths: "auth/user/changepw"},
	"Auth/UserGrantRole":        {paths: "auth/user/grant"},
	"Auth/UserRevokeRole":       {paths: "auth/user/revoke"},
	"Auth/RoleAdd":              {paths: "auth/role/add"},
	"Auth/RoleGet":              {paths: "auth/role/get"},
	"Auth/RoleList":             {paths: "auth/role/list"},
	"Auth/RoleDelete":           {paths: "auth/role/delete"},
	"Auth/RoleGrantPermission":  {paths: "auth/role/grant"},
	"Auth/RoleRevokePermission": {paths: "auth/role/revoke"},

	"Lock/Lock":         {"lock/lock", `{"name":</app/l>,"lease":LEASE}`, `"key":"L2FwcC9s`},
	"Lock/Unlock":       {"lock/unlock", `{"key":</app/e/1>}`, `"revision"`},
	"Election/Campaign": {"election/campaign", `{"name":</app/c>,"lease":LEASE}`, `"leader"`},
	"Election/Proclaim": {"election/proclaim", `{"leader":{"name":</app/e>,"key":</app/e/1>,"rev":REV,"lease":LEASE}}`, `"revision"`},
	"Election/Leader":   {"election/leader", `{"name":</app/e>}`, `"value":"dg=="`},
	"Election/Observe":  {"election/observe", `{"name":</app/e>}`, `"value":"dg=="`},
	"Election/Resign":   {"election/resign", `{"leader":{"name":</app/e>,"key":</app/e/1>,"rev":REV,"lease":LEASE}}`, `"revision"`},

	"Health/Check": {"", `{}`, `"SERVING"`},
	"Health/List":  {"", `{}`, `"SERVING"`},
	"Health/Watch": {"", `{}`, `"SERVING"`},
}

func (s clientPortFixture) dialGRPC() *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+s.e.clientAddress(), grpc.WithNoProxy(), grpc.WithTransportCredentials(credentials.NewTLS(s.clientTLSConfig(s.cert))))
	s.must(nil, err)
	s.t.Cleanup(func() { conn.Close() })
	return conn
}

// prepare leaves one key under the prefix, and fills in a request of etcdCalls.
func (s clientPortFixture) prepare(conn *grpc.ClientConn, request string) string {
	if request == "" {
		return "{}"
	}
	s.must(s.admin.Delete(s.ctx, "/app/", clientv3.WithPrefix()))
	put, err := s.admin.Put(s.ctx, "/app/e/1", "v")
	s.must(nil, err)
	if strings.Contains(request, "LEASE") {
		lease, err := pb.NewLeaseClient(conn).LeaseGrant(s.ctx, &pb.LeaseGrantRequest{TTL: 600})
		s.must(nil, err)
		request = strings.ReplaceAll(request, "LEASE", fmt.Sprintf(`"%d"`, lease.ID))
	}
	request = strings.ReplaceAll(request, "REV", fmt.Sprint(put.Header.Revision))
	return regexp.MustCompile(`<.*?>`).ReplaceAllStringFunc(request, func(key string) string {
		return `"` + base64.StdEncoding.EncodeToString([]byte(strings.Trim(key, "<>"))) + `"`
	})
}

// callGRPC returns the first response in JSON, or the error.
func (s clientPortFixture) callGRPC(conn *grpc.ClientConn, m protoreflect.MethodDescriptor, request string) string {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	in, out := dynamicpb.NewMessage(m.Input()), dynamicpb.NewMessage(m.Output())
	s.must(nil, protojson.Unmarshal([]byte(request), in))
	call, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()))
	s.must(nil, err)
	_ = call.SendMsg(in) // RecvMsg has the reason
	if err := call.RecvMsg(out); err != nil {
		return err.Error()
	}
	return protojson.MarshalOptions{UseProtoNames: true}.Format(out)
}

// callHTTP returns the status and the beginning of the response.
func (s clientPortFixture) callHTTP(method, path, body string) string {
	r, err := s.request(s.cert, method, path, body)
	s.must(nil, err)
	defer r.Body.Close()
	first := make([]byte, 4000)
	n, _ := io.ReadAtLeast(r.Body, first, 1)
	return fmt.Sprintf("%d %s", r.StatusCode, first[:n])
}

func TestEveryCallOfEtcd(t *testing.T) {
	s := serveApp(t)
	conn := s.dialGRPC()
	for _, service := range etcdServices {
		found, err := protoregistry.GlobalFiles.FindDescriptorByName(service)
		s.must(nil, err)
		for i, methods := 0, found.(protoreflect.ServiceDescriptor).Methods(); i < methods.Len(); i++ {
			m := methods.Get(i)
			name := fmt.Sprintf("%s/%s", service.Name(), m.Name())
			c, listed := etcdCalls[name]
			// protojson adds spaces at random.
			check := func(how, got string) {
				if want := cmp.Or(c.want, "butnot"); !strings.Contains(strings.ReplaceAll(got, " ", ""), want) {
					t.Errorf("%s: got %s, want %s", how, got, want)
				}
			}
			var paths []string
			for _, path := range regexp.MustCompile(`post: ?"/v3/([^"]+)"`).FindAllStringSubmatch(fmt.Sprint(m.Options()), -1) {
				paths = append(paths, path[1])
			}
			if !listed || !slices.Equal(paths, strings.Fields(c.paths)) {
				t.Errorf("etcd serves %s at %q, and etcdCalls does not say so", name, paths)
			}
			check(name, s.callGRPC(conn, m, s.prepare(conn, c.request)))
			for _, path := range paths {
				for _, version := range []string{"/v3/", "/v3beta/"} {
					check(version+path, s.callHTTP("POST", version+path, s.prepare(conn, c.request)))
				}
			}
		}
	}
}

// The pages are those of server/embed/etcd.go, serveClients.
func TestEveryPageOfEtcd(t *testing.T) {
	s := serveApp(t)
	expect := func(pages map[string]string) {
		t.Helper()
		for request, want := range pages {
			method, path, _ := strings.Cut(request, " ")
			if got := s.callHTTP(method, path, ""); !regexp.MustCompile(`(?s)^` + want).MatchString(got) {
				t.Errorf("%s: got %.200s, want %s", request, got, want)
			}
		}
	}
	expect(map[string]string{
		"GET /version":                        `200 {"etcdcluster":"3\.\d+\.0","etcdserver":"3\.`,
		"GET /health":                         `200 {"health":"true","reason":""}`,
		"GET /health?serializable=true":       `200 {"health":"true"`,
		"GET /livez":                          `200 ok`,
		"GET /livez/serializable_read":        `200 ok`,
		"GET /readyz":                         `200 ok`,
		"GET /readyz?verbose":                 `200 .*\[\+\]linearizable_read ok`,
		"GET /readyz?exclude=data_corruption": `200 ok`,
		"GET /readyz/data_corruption":         `200 ok`,
		"GET /readyz/serializable_read":       `200 ok`,
		"GET /readyz/linearizable_read":       `200 ok`,
		"GET /readyz/non_learner":             `200 ok`,
		"GET /metrics":                        `200 # HELP etcd_`,
		"OPTIONS /v3/kv/range":                `200 $`,
		"GET /debug/vars":                     `403 .*but not the path`, // it has etcd's command line

		// etcd does not serve these either.
		"GET /readyz/other":      `404`,
		"POST /v3alpha/kv/range": `404`,
		"GET /v2/machines":       `404`,
	})
	s.must(pb.NewMaintenanceClient(s.admin.ActiveConnection()).Alarm(s.ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: pb.AlarmType_NOSPACE}))
	expect(map[string]string{
		"GET /health":                 `503 .*"health":"false".*NOSPACE`,
		"GET /health?exclude=CORRUPT": `503`,
		"GET /health?exclude=NOSPACE": `200 {"health":"true"`,
	})
}

// A second client waits for the lock. When the endpoint ends, it hears that at once.
func TestLockWaits(t *testing.T) {
	s := serveApp(t)
	locks := lock.NewLockClient(s.dialGRPC())
	results := make(chan error)
	var held *lock.LockResponse
	take := func() {
		got, err := locks.Lock(s.ctx, &lock.LockRequest{Name: []byte("/app/l")})
		held = cmp.Or(got, held)
		results <- err
	}
	queue := func() {
		go take()
		s.waitUntil("it waits", func() bool {
			keys, err := s.admin.Get(s.ctx, "/app/l/", clientv3.WithPrefix())
			return err == nil && keys.Count == 2
		})
	}
	go take()
	s.must(nil, <-results)
	first := held.Key
	queue()
	s.must(locks.Unlock(s.ctx, &lock.UnlockRequest{Key: first}))
	s.must(nil, <-results)
	queue()
	s.end()
	if err := <-results; status.Code(err) != codes.Unavailable || !errorContains(err, "it is not known whether this was done") {
		t.Errorf("at the end: %v", err)
	}
}
