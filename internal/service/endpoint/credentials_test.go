package endpoint

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
)

// TestAcceptedCertificates: the certificate of this host's datastore, and the fleet's.
func TestAcceptedCertificates(t *testing.T) {
	f := &fleet{Cluster: membertest.New(t, membertest.Options{Size: 1, TLS: true}), t: t}
	f.o, f.log = testOptions(t, f.Cluster)
	dir := t.TempDir()
	f.o.TLS = TLS{CA: f.CA, Cert: f.Cert, Key: f.Key, Client: filepath.Join(dir, "datastore.crt")}
	f.start()
	f.waitForFacts("it has a route", hasRoute)

	key := newKey(t)
	own := issueDatastoreCertificate(t, dir, "own", key, 0)
	if err := f.put(own); err == nil {
		t.Error("it came in before there was a datastore.crt")
	}
	f.waitUntil("the log says what to do", func() bool { return strings.Contains(f.log.text(), "suffrage identity datastore") })
	install(t, f.o.TLS.Client, own.Certificate[0])
	if err := f.put(own); err != nil {
		t.Error("its own certificate:", err)
	}
	// Renewed in the file: the client's copy goes on.
	install(t, f.o.TLS.Client, issueDatastoreCertificate(t, dir, "renewed", key, time.Hour).Certificate[0])
	if err := f.put(own); err != nil {
		t.Error("its own certificate, of before the renewal:", err)
	}
	if err := f.put(loadKeyPair(t, f.Cert, f.Key)); err != nil {
		t.Error("the fleet's certificate:", err)
	}
	for what, c := range map[string]tls.Certificate{
		"another key":            issueDatastoreCertificate(t, dir, "other", newKey(t), 0),
		"a stranger's authority": foreignCertificate(t),
		"no certificate":         {},
	} {
		if err := f.put(c); err == nil {
			t.Errorf("%s came in", what)
		}
	}
	install(t, f.o.TLS.Client, issueDatastoreCertificate(t, dir, "new", newKey(t), 0).Certificate[0])
	if err := f.put(own); err == nil {
		t.Error("a key that was replaced came in")
	}

	// It is of no use at etcd itself.
	install(t, f.o.TLS.Client, own.Certificate[0])
	direct := *f
	direct.o.Config.Listen = f.Members[0].Address.String() + ":2379"
	if err := direct.put(own); err == nil {
		t.Error("etcd accepts the datastore's certificate")
	}
}

// TestIdleConnectionsKeepNoClientOut: connections that no client stands behind, as many as there may be,
// keep nobody out.
func TestIdleConnectionsKeepNoClientOut(t *testing.T) {
	f := &fleet{Cluster: membertest.New(t, membertest.Options{Size: 1, TLS: true}), t: t}
	f.o, f.log = testOptions(t, f.Cluster)
	f.o.TLS = TLS{CA: f.CA, Cert: f.Cert, Key: f.Key}
	f.start()
	f.waitForFacts("it has a route", hasRoute)
	for range maxConnections {
		c, err := net.Dial("tcp", f.o.Config.Listen)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	f.waitUntil("a client comes in", func() bool { return f.put(loadKeyPair(t, f.Cert, f.Key)) == nil })
	if n := f.e.Facts().Clients; n > 1 {
		t.Errorf("%d clients are told, there was one", n)
	}
}

// TestOldestHandshakeIsClosed: the one that came last may be a client.
func TestOldestHandshakeIsClosed(t *testing.T) {
	metrics, err := NewMetrics(prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	d := &connLimiter{e: &Endpoint{o: Options{Metrics: metrics}}}
	var theirs []net.Conn
	for range maxConnections + 1 {
		their, our := net.Pipe()
		theirs = append(theirs, their)
		d.trackHandshake(&countedConn{Conn: our})
	}
	for i, c := range theirs {
		_ = c.SetReadDeadline(time.Now()) // refused where it is closed
		_, err := c.Read(make([]byte, 1))
		if closed := errors.Is(err, io.EOF); closed != (i == 0) {
			t.Errorf("number %d of %d: closed: %v", i+1, len(theirs), closed)
		}
	}
}

// put writes once with a certificate. It is plain gRPC: etcd's client would go on
// trying to connect.
func (f *fleet) put(c tls.Certificate) error {
	f.t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+f.o.Config.Listen, grpc.WithTransportCredentials(credentials.NewTLS(f.clientTLSConfig(c))))
	if err != nil {
		f.t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(f.t.Context(), membertest.Patience)
	defer cancel()
	_, err = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")})
	return err
}

// clientTLSConfig returns the TLS settings of a client that shows this certificate.
func (f *fleet) clientTLSConfig(c tls.Certificate) *tls.Config {
	f.t.Helper()
	pool := x509.NewCertPool()
	ca, err := os.ReadFile(f.CA)
	if err != nil || !pool.AppendCertsFromPEM(ca) {
		f.t.Fatal(err)
	}
	t := &tls.Config{RootCAs: pool, ServerName: "localhost", MinVersion: tls.VersionTLS12}
	if c.PrivateKey != nil {
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c, nil }
	}
	return t
}

var loopback = netip.MustParseAddr("127.0.0.1")

// install replaces a certificate's file.
func install(t *testing.T, file string, der []byte) {
	t.Helper()
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644); err != nil {
		t.Fatal(err)
	}
}

func newKey(t *testing.T) *identity.Key {
	t.Helper()
	key, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func issueDatastoreCertificate(t *testing.T, dir, name string, key *identity.Key, validity time.Duration) tls.Certificate {
	t.Helper()
	text, err := identity.Datastore(key, "h1", validity)
	if err != nil {
		t.Fatal(err)
	}
	cert, keyFile := filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
	if err := os.WriteFile(cert, text, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := key.Save(keyFile); err != nil {
		t.Fatal(err)
	}
	return loadKeyPair(t, cert, keyFile)
}

func loadKeyPair(t testing.TB, cert, key string) tls.Certificate {
	t.Helper()
	c, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestRemovedHostMayNotComeIn(t *testing.T) {
	f := &fleet{Cluster: membertest.New(t, membertest.Options{Size: 1, TLS: true}), t: t}
	f.o, f.log = testOptions(t, f.Cluster)
	dir, hosts := filepath.Dir(f.CA), f.Members[0].Config.Hosts
	f.o.TLS = TLS{CA: f.CA, Cert: f.Cert, Key: f.Key, Client: filepath.Join(dir, "datastore.crt"), Hosts: hosts}
	f.start()
	f.waitForFacts("it has a route", hasRoute)
	h2 := loadKeyPair(t, filepath.Join(dir, "h2.crt"), filepath.Join(dir, "h2.key"))
	if err := f.put(h2); err != nil {
		t.Fatal("before its removal:", err)
	}

	ca, err := identity.LoadAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	removed, err := identity.FingerprintOf(h2.Leaf.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	h1 := identity.RosterHost{Name: "h1", Address: loopback, Fingerprint: newKey(t).Fingerprint()}
	list, err := ca.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{h1}, Removed: []identity.Fingerprint{removed}})
	if err != nil || hosts.Write(list) != nil {
		t.Fatal("no list:", err)
	}
	if f.put(h2) == nil {
		t.Error("it came in after its removal")
	}
	if err := f.put(loadKeyPair(t, f.Cert, f.Key)); err != nil {
		t.Error("another host:", err)
	}
}

// foreignCertificate returns the certificate of a host of another fleet.
func foreignCertificate(t *testing.T) tls.Certificate {
	t.Helper()
	dir := t.TempDir()
	ca, err := identity.NewAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	key := newKey(t)
	roster, err := identity.NewRoster([]identity.RosterHost{{Name: "h1", Address: loopback, Fingerprint: key.Fingerprint()}})
	if err != nil {
		t.Fatal(err)
	}
	csr, err := identity.Request(key, "h1", loopback)
	if err != nil {
		t.Fatal(err)
	}
	text, err := ca.Sign(csr, roster, 0)
	if err != nil {
		t.Fatal(err)
	}
	cert, keyFile := filepath.Join(dir, "h1.crt"), filepath.Join(dir, "h1.key")
	if err := os.WriteFile(cert, text, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := key.Save(keyFile); err != nil {
		t.Fatal(err)
	}
	return loadKeyPair(t, cert, keyFile)
}
