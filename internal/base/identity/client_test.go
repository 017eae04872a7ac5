package identity

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
)

// Clients have copies of this certificate. If the sum changes, an upgrade locks them out.
func TestClientPortCertificateNeverChanges(t *testing.T) {
	key, err := newKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	pair, err := key.ClientPortCertificate(RosterHost{Name: "h1", Address: netip.MustParseAddr("10.0.0.1")})
	if err != nil {
		t.Fatal(err)
	}
	if sum := fmt.Sprintf("%x", sha256.Sum256(pair.Leaf.Raw)); sum != "49c0a6bda794635e3fa2b4884da91790364ccda42a85748dbfe77a9ee33ba1bc" {
		t.Errorf("its SHA-256 is %s", sum)
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(pair.Leaf)
	for address, want := range map[string]bool{"10.0.0.1": true, "h1": true, "10.0.0.2": false} {
		if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: trusted, DNSName: address}); (err == nil) != want {
			t.Errorf("as %s: %v", address, err)
		}
	}
	if pair.Leaf.IsCA || pair.Leaf.PublicKeyAlgorithm != x509.ECDSA {
		t.Errorf("it is a CA (%v), or has a key of %v", pair.Leaf.IsCA, pair.Leaf.PublicKeyAlgorithm)
	}
}

func TestClientKeyIsSavedAndNeverShown(t *testing.T) {
	key, err := GenerateClientKey()
	path := filepath.Join(t.TempDir(), "client.key")
	if err == nil {
		err = key.Save(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := LoadClientKey(path)
	if err != nil || !loaded.IsECDSA() || fmt.Sprintf("%#v", loaded) != "key "+key.Fingerprint().String() {
		t.Errorf("loaded %#v, %v", loaded, err)
	}
	if _, err := LoadKey(path); err == nil || !strings.Contains(err.Error(), "want ed25519") {
		t.Errorf("as a host's key: %v", err)
	}
}
