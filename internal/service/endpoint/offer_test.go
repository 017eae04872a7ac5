package endpoint

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
)

// An API server keeps what it trusted at its start. It must connect after the CA was replaced.
func TestClientsOutliveTheCA(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f := &fleet{Cluster: membertest.New(t, membertest.Options{Size: 1, TLS: true}), t: t}
	f.o, f.log = testOptions(t, f.Cluster)
	dir, self := t.TempDir(), identity.RosterHost{Name: "h1", Address: loopback}
	at := func(name string) string { return filepath.Join(dir, name) }
	key, err := identity.LoadKey(f.Key)
	must(err)
	self.Fingerprint = key.Fingerprint()
	// newCA returns a new CA's certificate, and the host's from it.
	newCA := func() (ca, cert []byte) {
		a, err := identity.NewAuthority(t.TempDir())
		must(err)
		roster, err := identity.NewRoster([]identity.RosterHost{self})
		must(err)
		request, err := identity.Request(key, self.Name, self.Address)
		must(err)
		cert, err = a.Sign(request, roster, 0)
		must(err)
		return identity.EncodeCertificates(a.Certificate()), cert
	}
	forgottenCA, _ := newCA()
	formerCA, formerCert := newCA()
	currentCA, currentCert := newCA()
	anchor, err := identity.EndpointTrust(nil, key, self, forgottenCA)
	must(err)
	refreshed, err := identity.EndpointTrust(anchor, key, self, currentCA)
	must(errors.Join(err, os.WriteFile(at("own.crt"), refreshed, 0o644), os.WriteFile(at("former.crt"), formerCert, 0o644),
		os.WriteFile(at("host.crt"), currentCert, 0o644), os.WriteFile(at("ca.crt"), currentCA, 0o644)))
	f.o.TLS = TLS{CA: at("ca.crt"), Cert: at("host.crt"), Key: f.Key, Client: at("client.crt"), Own: at("own.crt"), Former: at("former.crt")}
	client := issueDatastoreCertificate(t, dir, "client", newKey(t), 0)
	f.start()
	f.waitForFacts("it has a route", hasRoute)

	// put waits for a connection, as etcd's client does.
	put := func(ctx context.Context, trusted []byte) error {
		config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1", Certificates: []tls.Certificate{client}}
		config.RootCAs.AppendCertsFromPEM(trusted)
		conn, err := grpc.NewClient("passthrough:///"+f.o.Config.Listen, grpc.WithTransportCredentials(credentials.NewTLS(config)))
		if err != nil {
			return err
		}
		defer conn.Close()
		ctx, cancel := context.WithTimeout(ctx, membertest.Patience)
		defer cancel()
		_, err = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")}, grpc.WaitForReady(true))
		return err
	}
	for _, c := range []struct {
		trusts   string
		trusted  []byte
		formerCA bool
	}{
		{"the endpoint's own certificate", anchor, false},
		{"only the replaced CA", formerCA, true},
		{"the current CA", currentCA, false},
	} {
		if err := put(t.Context(), c.trusted); err != nil {
			t.Fatalf("a client that trusts %s: %v", c.trusts, err)
		}
		if got := f.e.Facts(); got.Handshake != "" || got.FormerCA != c.formerCA {
			t.Errorf("after a client that trusts %s: %+v", c.trusts, got)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- put(ctx, forgottenCA) }()
	f.waitUntil("the failed handshakes are reported", func() bool { return strings.Contains(f.e.Facts().Handshake, "restart it") })
	if cancel(); <-ended == nil {
		t.Error("a client connected that trusts none of the certificates")
	}
}
