package member_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/connectivity"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
)

// revoking is a cluster whose host list the test signs. h3 has a certificate, and no member.
type revoking struct {
	*membertest.Cluster
	t      *testing.T
	number uint64
}

func newRevoking(t *testing.T) *revoking {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	return &revoking{Cluster: membertest.New(t, membertest.Options{Size: 2, TLS: true}), t: t}
}

func (r *revoking) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *revoking) file(name string) string { return filepath.Join(filepath.Dir(r.CA), name) }

func (r *revoking) keyOf(host string) identity.Fingerprint {
	key, err := identity.LoadKey(r.file(host + ".key"))
	r.must(err)
	return key.Fingerprint()
}

// remove signs a list that has removed exactly these hosts.
func (r *revoking) remove(hosts ...string) {
	ca, err := identity.LoadAuthority(filepath.Dir(r.CA))
	r.must(err)
	r.number++
	l := identity.List{Number: r.number, Hosts: []identity.RosterHost{{Name: "h1", Address: r.Members[0].Address, Port: identity.DefaultPort, Fingerprint: r.keyOf("h1")}}}
	for _, host := range hosts {
		l.Removed = append(l.Removed, r.keyOf(host))
	}
	signed, err := ca.SignList(l)
	r.must(err)
	r.must(r.Members[0].Config.Hosts.Write(signed))
}

func (r *revoking) tlsOf(host string) *tls.Config {
	pair, err := tls.LoadX509KeyPair(r.file(host+".crt"), r.file(host+".key"))
	r.must(err)
	return &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}
}

func (r *revoking) clientOf(host string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: r.Endpoints()[:1], TLS: r.tlsOf(host), Logger: zap.NewNop()})
	r.must(err)
	r.t.Cleanup(func() { client.Close() })
	return client
}

// connect opens a connection from a host's address to a port of h1. ask sends one request on it.
func (r *revoking) connect(host string, port uint16) (ask func(method, path string) (status int, err error)) {
	from := r.Members[0].Address.As4()
	from[3] = host[1] - '0'
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: from[:]}}
	plain, err := dialer.DialContext(r.t.Context(), "tcp", netip.AddrPortFrom(r.Members[0].Address, port).String())
	r.must(err)

	// After a removal, the member may close a stranger's connection during the handshake. Each request then has that error.
	conn := tls.Client(plain, r.tlsOf(host))
	_ = conn.HandshakeContext(r.t.Context())
	r.t.Cleanup(func() { conn.Close() })
	answers := bufio.NewReader(conn)
	return func(method, path string) (int, error) {
		if _, err := fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: h1\r\n\r\n", method, path); err != nil {
			return 0, err
		}
		resp, err := http.ReadResponse(answers, nil)
		if err != nil {
			return 0, err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		return resp.StatusCode, err
	}
}

func (r *revoking) accepts(host string, port uint16) bool {
	_, err := r.connect(host, port)("GET", "/version")
	return err == nil
}

func (r *revoking) waitUntilRefused(host string) {
	r.t.Helper()
	polltest.Until(r.t, membertest.Patience, "both ports refuse "+host, func() bool { return !r.accepts(host, 2379) && !r.accepts(host, 2380) })
}

func (r *revoking) stop(m *membertest.Member) {
	m.Signal(syscall.SIGTERM)
	_, err := m.Wait()
	r.must(err)
}

func TestRevokedHostCannotConnect(t *testing.T) {
	r := newRevoking(t)
	both := func(host string) bool { return r.accepts(host, 2379) && r.accepts(host, 2380) }
	if !both("h3") {
		t.Fatal("h3 is refused before it was removed")
	}
	r.remove("h3")
	r.waitUntilRefused("h3")
	if !both("h2") {
		t.Error("h2 is refused, and it was not removed")
	}

	// The other ways in: the gRPC gateway is off, and the metrics port has no keys and asks for no certificate.
	if status, err := r.connect("h2", 2379)("POST", "/v3/kv/range"); status != http.StatusNotFound {
		t.Errorf("the gRPC gateway answers %d, %v", status, err)
	}
	resp, err := http.Post(r.Members[0].Config.Metrics+"/v3/kv/range", "application/json", strings.NewReader("{}"))
	r.must(err)
	if resp.Body.Close(); resp.StatusCode != http.StatusNotFound {
		t.Errorf("the metrics port answers a read with %d", resp.StatusCode)
	}

	r.stop(r.Members[0])
	r.Members[0].Start(false, false)
	r.Members[0].WaitServing()
	if r.accepts("h3", 2379) || r.accepts("h3", 2380) {
		t.Error("h3 is accepted after a restart")
	}

	r.remove()
	polltest.Until(t, membertest.Patience, "h3 has joined again", func() bool { return both("h3") })
}

func TestRevokedHostLosesItsOpenConnections(t *testing.T) {
	r := newRevoking(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*membertest.Patience)
	defer cancel()
	owner, writer, watcher := r.clientOf("h2"), r.clientOf("h3"), r.clientOf("h3")
	watch, ownWatch := watcher.Watch(ctx, "key", clientv3.WithCreatedNotify()), owner.Watch(ctx, "key", clientv3.WithCreatedNotify())
	<-watch
	<-ownWatch
	_, err := writer.Put(ctx, "other", "before")
	r.must(err)
	removedPeer, member := r.connect("h3", 2380), r.connect("h2", 2380)
	_, err = removedPeer("GET", "/version")
	r.must(err)

	r.remove("h3")
	// The requests keep both connections from timing out.
	polltest.Until(t, membertest.Patience, "the connection of h3 to the peer port ends", func() bool {
		_, removedErr := removedPeer("GET", "/version")
		_, err := member("GET", "/version")
		r.must(err)
		return removedErr != nil
	})
	r.waitUntilRefused("h3")

	short, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if _, err := writer.Put(short, "other", "after"); err == nil {
		t.Error("h3 writes on its open connection")
	}
	if got, err := owner.Get(ctx, "other"); err != nil || string(got.Kvs[0].Value) != "before" {
		t.Errorf("%v, %v", got, err)
	}

	connection := watcher.ActiveConnection()
	if state := connection.GetState(); state != connectivity.Ready {
		t.Fatalf("the connection of h3's watch is %s, so this test proves nothing", state)
	}
	_, err = owner.Put(ctx, "key", "secret")
	r.must(err)
	if got := <-ownWatch; len(got.Events) != 1 {
		t.Errorf("the watch of h2 has ended: %+v", got)
	}
	if !connection.WaitForStateChange(ctx, connectivity.Ready) {
		t.Error("the connection of h3's watch stays open")
	}
	select {
	case got := <-watch:
		if len(got.Events) > 0 {
			t.Errorf("the watch of h3 has seen %v", got.Events)
		}
	default:
	}
}

// This is why the CA is replaced when another host gets the address of a revoked one.
func TestEtcdConnectsToARevokedPeer(t *testing.T) {
	r := newRevoking(t)
	r.remove("h2")
	r.waitUntilRefused("h2")
	r.stop(r.Members[1])
	l, err := tls.Listen("tcp", netip.AddrPortFrom(r.Members[1].Address, 2380).String(), r.tlsOf("h2"))
	r.must(err)
	asked := make(chan struct{}, 1)
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		select {
		case asked <- struct{}{}:
		default:
		}
	})}
	defer server.Close()
	go func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	}()
	select {
	case <-asked:
	case <-time.After(membertest.Patience):
		t.Error("etcd checks the revocation list when it connects: internal/notes/etcd.md and requireNewCAIfAddressRevoked are outdated")
	}
}
