package settings

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A server with an expired certificate has to say so. A former one asks a server instead.
func TestLacksEtcdCertificates(t *testing.T) {
	for _, tc := range []struct {
		name          string
		expires       time.Duration // 0: there is no certificate
		fenced, lacks bool
	}{
		{"it never was a server", 0, true, true},
		{"a server", time.Hour, false, false},
		{"a server whose certificate expired", -time.Hour, false, false},
		{"a former server", time.Hour, true, false},
		{"a former server whose certificate expired", -time.Hour, true, true},
	} {
		s := Settings{Flavour: "k3s", Data: t.TempDir()}
		s.K3s.DataDir = t.TempDir()
		_, s.Etcd.Cert, s.Etcd.Key = s.K3s.EtcdTLS()
		files := map[string][]byte{}
		if tc.fenced {
			files[filepath.Join(s.Data, "fence.json")] = []byte("{}")
		}
		public, private, _ := ed25519.GenerateKey(rand.Reader)
		own := &x509.Certificate{NotAfter: time.Now().Add(tc.expires)}
		cert, certErr := x509.CreateCertificate(rand.Reader, own, own, public, private)
		key, keyErr := x509.MarshalPKCS8PrivateKey(private)
		if tc.expires != 0 {
			files[s.Etcd.Cert] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
			files[s.Etcd.Key] = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
		}
		for name, content := range files {
			if err := errors.Join(certErr, keyErr, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, content, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.LacksEtcdCertificates(); got != tc.lacks {
			t.Errorf("%s: lacks them: %t", tc.name, got)
		}
		why, explains := s.ExplainTimeout(), tc.expires < 0 && !tc.fenced
		if (why != nil) != explains || explains && !strings.Contains(why.Error(), "systemctl restart k3s") {
			t.Errorf("%s: the cause of a timeout: %v", tc.name, why)
		}
	}
}
