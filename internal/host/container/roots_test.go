package container

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// trustOnce allows -count=2: a process can set its CAs only once.
var trustOnce = sync.OnceValue(TrustPublicCAs)

func TestPublicCAsNeedNoFileOfTheHost(t *testing.T) {
	certs := t.TempDir() // as the mounted /etc/ssl/certs of a host that keeps its list elsewhere
	if err := os.Symlink("/missing/tls-ca-bundle.pem", filepath.Join(certs, "ca-bundle.crt")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_DIR", certs)
	t.Setenv("SSL_CERT_FILE", filepath.Join(certs, "ca-certificates.crt"))
	t.Setenv(variable, "1")
	if err := trustOnce(); err != nil {
		t.Fatal(err)
	}
	if pool, err := x509.SystemCertPool(); err != nil || pool.Equal(x509.NewCertPool()) {
		t.Errorf("it trusts no CA: %v", err)
	}
}
