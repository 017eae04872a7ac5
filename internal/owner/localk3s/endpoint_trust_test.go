package localk3s

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// An older version told K3s to trust ca.crt.
func TestOlderEndpointGetsItsOwnCertificate(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	key, err := identity.GenerateKey()
	must(t, err)
	ca, err := identity.NewAuthority(dir)
	must(t, err, key.Save(at("host.key")),
		os.WriteFile(at("s.yaml"), []byte("host: h1\ndir: "+dir+"\ndata: "+at("data")+"\nk3s: {config_dir: "+dir+"}\n"), 0o644),
		os.WriteFile(at("roster.yaml"), []byte("hosts:\n  - {name: h1, address: 127.0.0.1, fingerprint: \""+key.Fingerprint().String()+"\"}\n"), 0o644))
	s, err := settings.Load(at("s.yaml"))
	must(t, err)
	prepare := func(dry bool, want int) {
		t.Helper()
		if did, err := PrepareEndpointTrust(at("s.yaml"), dry); err != nil || len(did) != want {
			t.Fatalf("%q, %v; want %d changes", did, err, want)
		}
	}
	prepare(false, 0) // it serves no API server
	_, err = IssueDatastoreCert(dir, "", "h1", 0, false)
	want := renderDatastoreDropIn(s)
	must(t, err, os.WriteFile(DatastoreDropInFile(s), []byte(strings.Replace(want, identity.EndpointTrustFile, "ca.crt", 1)), 0o644))
	prepare(true, 2)
	prepare(false, 2)
	prepare(false, 0)
	if got, _ := os.ReadFile(DatastoreDropInFile(s)); string(got) != want || !strings.Contains(want, identity.EndpointTrustFile) {
		t.Errorf("K3s's drop-in:\n%s", got)
	}
	trust, _ := os.ReadFile(at(identity.EndpointTrustFile))
	own, err := identity.ParseCertificate(trust)
	if err != nil || own.VerifyHostname("127.0.0.1") != nil || !strings.HasSuffix(string(trust), string(identity.EncodeCertificates(ca.Certificate()))) {
		t.Errorf("want the endpoint's certificate and the CA: %v\n%s", err, trust)
	}
}
