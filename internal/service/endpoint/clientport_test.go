package endpoint

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership/etcd"
)

// clientPortFixture is one member, an endpoint for clients, and a client "app" with the prefix /app/.
type clientPortFixture struct {
	*fleet
	ctx   context.Context
	admin *clientv3.Client
	cert  tls.Certificate
}

func serveApp(t *testing.T) clientPortFixture {
	f := &fleet{Cluster: membertest.New(t, membertest.Options{Size: 1, TLS: true}), t: t}
	f.o, f.log = testOptions(t, f.Cluster)
	f.o.Host, f.o.Config.ClientPort, f.o.TLS = "h9", 2479, TLS{CA: f.CA, Cert: f.Cert, Key: f.Key}
	f.o.Address = f.Members[0].Address // which the certificate names
	var err error
	if f.o.TLS.ECDSA, err = newKey(t).ClientPortCertificate(identity.RosterHost{Name: "h9", Address: f.o.Address}); err != nil {
		t.Fatal(err)
	}
	f.start()
	f.waitForFacts("it has a route", hasRoute)
	ctx, cancel := context.WithTimeout(t.Context(), membertest.Patience)
	t.Cleanup(cancel)
	admin, err := f.o.Etcd.Client()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { admin.Close() })
	key := newKey(t) // as older versions made them
	app := etcd.Client{Name: "app", Prefix: "/app/", Fingerprint: key.Fingerprint().String(), NotAfter: time.Now().Add(time.Hour)}
	if err := etcd.SaveClient(ctx, admin, app, etcd.LogEntry{At: time.Now()}); err != nil {
		t.Fatal(err)
	}
	return clientPortFixture{f, ctx, admin, issueDatastoreCertificate(t, t.TempDir(), "app", key, 0)}
}

func (s clientPortFixture) must(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestClientOverGRPC(t *testing.T) {
	s := serveApp(t)
	ctx, url := s.ctx, s.e.ownClientEndpoint().URL
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{url}, TLS: s.clientTLSConfig(s.cert), Logger: zap.NewNop()})
	s.must(nil, err)
	defer c.Close()
	foreign, err := s.admin.Grant(ctx, 600)
	s.must(nil, err)
	own, err := c.Grant(ctx, 600)
	s.must(nil, err)
	watch := c.Watch(clientv3.WithRequireLeader(ctx), "/app/", clientv3.WithPrefix(), clientv3.WithRev(1))
	s.must(c.Put(ctx, "/app/k", "v", clientv3.WithLease(own.ID)))
	s.must(c.KeepAliveOnce(ctx, own.ID))
	if r := <-watch; len(r.Events) != 1 {
		t.Errorf("the watch says %+v", r)
	}
	if list, err := c.Leases(ctx); err != nil || len(list.Leases) != 1 || list.Leases[0].ID != own.ID {
		t.Errorf("its leases: %v, %v", list, err)
	}

	second := func(_ any, err error) error { return err }
	outside := <-c.Watch(ctx, "/suffrage/", clientv3.WithPrefix())
	snapshot, err := c.Snapshot(ctx)
	if err == nil {
		_, err = io.ReadAll(snapshot)
	}
	for what, err := range map[string]error{
		"a read outside":  second(c.Get(ctx, "/", clientv3.WithPrefix())),
		"a watch outside": outside.Err(),
		"revoke":          second(c.Revoke(ctx, foreign.ID)),
		"keep alive":      second(c.KeepAliveOnce(ctx, foreign.ID)),
		"compact":         second(c.Compact(ctx, 1)),
		"remove a member": second(c.MemberRemove(ctx, 1)),
		"add a user":      second(c.UserAdd(ctx, "u", "p")),
		"a snapshot":      err,
	} {
		if !errorContains(err, "PermissionDenied desc = suffrage endpoint: client app") {
			t.Errorf("%s: %v", what, err)
		}
	}

	s.must(nil, etcd.AnnounceEndpoint(ctx, clientv3.RetryKVClient(s.admin), etcd.ClientEndpoint{Host: "h8", URL: "https://127.0.0.8:2479"}, 0))
	s.waitUntil("etcd lists both endpoints", func() bool { return len(s.e.grants.listedEndpoints()) == 2 })
	if list, err := c.MemberList(ctx); err != nil || len(list.Members) != 2 || list.Members[0].Name != "h8" || list.Members[1].ClientURLs[0] != url {
		t.Errorf("it discovers %v, %v", list, err)
	}

	for what, at := range map[string]string{"a member": s.Members[0].Address.String() + ":2379", "endpoint.listen": s.o.Config.Listen} {
		other := *s.fleet
		other.o.Config.Listen = at
		if err := other.put(s.cert); !errorContains(err, "Unavailable") {
			t.Errorf("%s and the client's certificate: %v", what, err)
		}
	}

	s.must(etcd.RemoveClient(ctx, s.admin, "app", etcd.LogEntry{At: time.Now()}))
	if r := <-watch; !errorContains(r.Err(), "no client has the key") {
		t.Errorf("its watch after the removal: %+v, %v", r, r.Err())
	}
	if _, err := c.Put(ctx, "/app/k", "v"); !errorContains(err, "no client has the key") {
		t.Errorf("its open connection after the removal: %v", err)
	}
}

func (s clientPortFixture) request(cert tls.Certificate, method, path, body string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(s.ctx, method, s.e.ownClientEndpoint().URL+path, strings.NewReader(body))
	s.must(nil, err)
	transport := &http.Transport{TLSClientConfig: s.clientTLSConfig(cert), ForceAttemptHTTP2: true, DisableKeepAlives: true} // it offers HTTP/2, as curl does
	return transport.RoundTrip(r)
}

func TestClientOverJSON(t *testing.T) {
	s := serveApp(t)
	key := func(k string) string { return fmt.Sprintf(`"key":%q`, base64.StdEncoding.EncodeToString([]byte(k))) }
	watch, err := s.request(s.cert, "POST", "/v3/watch", `{"create_request":{`+key("/app/k")+`}}`)
	s.must(nil, err)
	defer watch.Body.Close()
	ask := func(method, path, body string, status int, want string) []byte {
		t.Helper()
		r, err := s.request(s.cert, method, path, body)
		s.must(nil, err)
		defer r.Body.Close()
		got, err := io.ReadAll(r.Body)
		if err != nil || r.StatusCode != status || !strings.Contains(string(got), want) || !json.Valid(got) {
			t.Errorf("%s %.100s: %d %s, %v; want %d %s", path, body, r.StatusCode, got, err, status, want)
		}
		return got
	}
	var lease struct{ ID string }
	s.must(nil, json.Unmarshal(ask("POST", "/v3/lease/grant", `{"TTL":600,"retry":null}`, 200, `"TTL":"600"`), &lease))
	ask("POST", "/v3/lease/keepalive", `{"ID":"`+lease.ID+`"}`, 200, `{"result":{`)
	ask("POST", "/v3/kv/put", `{`+key("/app/k")+`,"value":"dg==","lease":"`+lease.ID+`"}`, 200, `"revision"`)
	ask("POST", "/v3/kv/range", `{`+key("/app/k")+`}`, 200, `"mod_revision"`)
	ask("POST", "/v3/kv/range", `{`+key("/app/k")+`,"revision":999}`, 400, `"error":"etcdserver: mvcc: required revision is a future revision"`)
	ask("POST", "/v3/cluster/member/list", ``, 200, `"clientURLs":["`+s.e.ownClientEndpoint().URL)
	ask("GET", "/version", ``, 200, `"etcdcluster":"3.`)
	ask("GET", "/health", ``, 200, `"true"`)
	ask("POST", "/v3/kv/txn", `{"success":[{"request_range":{`+key("/suffrage/policy")+`}}]}`, 403, "outside the prefix /app/")
	ask("POST", "/v3/lease/keepalive", `{"ID":"7"}`, 403, "lease 7 does not belong")
	ask("POST", "/v3/watch", `{"create_request":{`+key("/registry/a")+`}}`, 403, "outside the prefix")
	ask("POST", "/v3/maintenance/snapshot", `{}`, 403, "but not the path /v3/maintenance/snapshot")
	ask("POST", pb.KV_Range_FullMethodName, `{}`, 404, "there is no page")
	ask("POST", "/v3/kv/put", `{"key":`, 400, "cannot be read")
	ask("POST", "/v3/watch", `{"create_request":`, 400, "cannot be read")
	ask("POST", "/v3/watch", `"`+strings.Repeat("x", maxJSONRequest), 400, "too large")
	ask("GET", "/v3/kv/range", ``, 400, "use POST")

	lines := bufio.NewScanner(watch.Body)
	expect := func(want string) {
		t.Helper()
		if !lines.Scan() || !strings.Contains(lines.Text(), want) {
			t.Errorf("the watch says %s, %v; want %s", lines.Text(), lines.Err(), want)
		}
	}
	expect(`"created":true`)
	expect(`"value":"dg=="`)
	s.must(etcd.RemoveClient(s.ctx, s.admin, "app", etcd.LogEntry{At: time.Now()}))
	expect(`"grpc_code":14`)
	for what, cert := range map[string]tls.Certificate{"a removed client": s.cert, "a host of the fleet": loadKeyPair(t, s.Cert, s.Key), "no certificate": {}} {
		if r, err := s.request(cert, "GET", "/version", ""); err == nil {
			r.Body.Close()
			t.Errorf("%s came in", what)
		}
	}
}

func TestGrantsFollowTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGrants()
		app := etcd.Client{Name: "app", Prefix: "/app/", Fingerprint: "key", NotAfter: time.Now().Add(time.Hour)}
		list := func(c etcd.Client, err error) {
			g.refresh(func() (etcd.Clients, error) { return etcd.Clients{Clients: []etcd.Client{c}}, err })
		}
		find := func() (*grant, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return g.find(ctx, "key")
		}
		go func() { <-g.refreshNow; list(app, nil) }()
		first, err := find()
		if err != nil {
			t.Fatal("a client that was just added:", err)
		}
		list(app, nil)
		list(etcd.Client{}, errors.New("no quorum"))
		if now, _ := find(); now != first || first.valid.Err() != nil {
			t.Error("the same list, or none, has ended the grant")
		}
		app.Prefix = "/app/part/"
		list(app, nil)
		if now, err := find(); err != nil || now.prefix.String() != app.Prefix || first.valid.Err() == nil {
			t.Errorf("with another prefix: %v, %v; the old grant: %v", now, err, first.valid.Err())
		}
		time.Sleep(2 * time.Hour)
		if _, err := find(); !errorContains(err, "client app expired") {
			t.Errorf("after its end: %v", err)
		}
		app.Prefix, app.NotAfter = "/", time.Now().Add(time.Hour) // written by hand
		list(app, nil)
		if _, err := find(); err == nil {
			t.Error("a prefix that covers /suffrage/ was granted")
		}
	})
}

// The filter can read every request that a jsonStream accepts.
func FuzzDecodeJSON(f *testing.F) {
	f.Add([]byte(`{"compare":[{"target":"CREATE","create_revision":0,"key":"YQ=="}],"success":[{"request_txn":{}}]} {}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		s := &jsonStream{method: clientMethods[pb.KV_Txn_FullMethodName]}
		s.readFrom(bytes.NewReader(body))
		for m := new(frame); s.RecvMsg(m) == nil; {
			if err := proto.Unmarshal(m.data, &pb.TxnRequest{}); err != nil {
				t.Error(err)
			}
		}
	})
}

// The endpoint logs in for its clients, also for their streams.
func TestEndpointLogsIn(t *testing.T) {
	s := serveApp(t)
	s.end()
	s.must(s.admin.UserAdd(s.ctx, "root", "secret"))
	s.must(s.admin.UserGrantRole(s.ctx, "root", "root"))
	s.must(s.admin.AuthEnable(s.ctx))
	s.o.Etcd.User, s.o.Etcd.PasswordFile = "root", filepath.Join(t.TempDir(), "password")
	s.o.Etcd.Timeout *= 10 // with the race detector, etcd needs seconds to check a password
	s.must(nil, os.WriteFile(s.o.Etcd.PasswordFile, []byte("secret"), 0o600))
	s.start()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{s.e.ownClientEndpoint().URL}, TLS: s.clientTLSConfig(s.cert), Logger: zap.NewNop()})
	s.must(nil, err)
	defer c.Close()
	s.must(c.Put(s.ctx, "/app/k", "v"))
	if r := <-c.Watch(s.ctx, "/app/k", clientv3.WithRev(1)); len(r.Events) != 1 {
		t.Errorf("the watch says %+v, %v", r, r.Err())
	}
}
