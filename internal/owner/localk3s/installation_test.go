package localk3s

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/rules/distro"
)

// etcd's client would only time out.
func TestReadMembersNamesAnInvalidCertificate(t *testing.T) {
	for want, from := range map[string]time.Duration{"expired on": -2 * time.Hour, "but its clock says": time.Hour} {
		k := Installation{Unit: "k3s.service", Dirs: distro.Paths{DataDir: t.TempDir()}}
		public, private, _ := ed25519.GenerateKey(nil)
		dates := &x509.Certificate{NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(from + time.Hour)}
		cert, err := x509.CreateCertificate(rand.Reader, dates, dates, public, private)
		_, path, _ := k.Dirs.EtcdTLS()
		must(t, err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600),
			os.MkdirAll(k.Dirs.Datastore(), 0o700), os.WriteFile(k.memberNameFile(), []byte("h1"), 0o600))
		if err := k.ReadMembers(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
