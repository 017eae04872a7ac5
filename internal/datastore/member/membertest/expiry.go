package membertest

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// EndsAt is the clients' certificate once more, with another end: the authority itself
// issues none that ends within the hour.
func (c *Cluster) EndsAt(t testing.TB, end time.Time) []byte {
	t.Helper()
	cert, err := identity.LoadCertificate(c.Cert)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := identity.LoadCertificate(c.CA)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(filepath.Dir(c.CA), "ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	cert.NotAfter = end
	der, err := x509.CreateCertificate(rand.Reader, cert, ca, cert.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
