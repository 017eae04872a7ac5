package nodelease

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"suffrage/internal/base/apiserver"
)

// The kubeconfig names this host's own API server, which is down, and has Suffrage's token.
func TestRenewsAsTheKubeletAtAnotherServer(t *testing.T) {
	var stored atomic.Value
	stored.Store([]byte(`{"spec":{"renewTime":"2026-03-01T12:00:00.000000Z"}}`))
	api := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch user := r.TLS.PeerCertificates[0].Subject.CommonName; {
		case user != "system:node:h4" || r.Header.Get("Authorization") != "":
			t.Errorf("it asks as %s, with the token %q", user, r.Header.Get("Authorization"))
		case r.URL.Path == "/readyz":
		case r.URL.Path != "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/h4":
			http.NotFound(w, r)
		case r.Method == http.MethodPatch:
			patch, _ := io.ReadAll(r.Body)
			stored.Store(patch)
		default:
			_, _ = w.Write(stored.Load().([]byte))
		}
	}))
	api.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	api.StartTLS()
	defer api.Close()

	dir := t.TempDir()
	servers := apiserver.Config{Kubeconfig: filepath.Join(dir, "kubeconfig"), Servers: func() []string { return []string{"127.0.0.1"} }}
	if _, err := Open(servers, dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("where no kubelet has run: %v", err)
	}
	writeFiles(t, dir, api)
	lease, err := Open(servers, dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lease.Close()

	before, byKubelet, err := lease.Read(t.Context())
	if err != nil || !byKubelet {
		t.Fatalf("the kubelet's renewal: %q, %t, %v", before, byKubelet, err)
	}
	if err := lease.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}
	if after, byKubelet, err := lease.Read(t.Context()); err != nil || byKubelet || after == before {
		t.Errorf("its own renewal: %q, %t, %v", after, byKubelet, err)
	}
}

// writeFiles writes Suffrage's kubeconfig, and the certificate of the kubelet of Node h4.
func writeFiles(t *testing.T, dir string, api *httptest.Server) {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	name := &x509.Certificate{Subject: pkix.Name{CommonName: "system:node:h4"}}
	cert, certErr := x509.CreateCertificate(rand.Reader, name, name, public, private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	err := errors.Join(certErr, keyErr, os.Mkdir(filepath.Join(dir, "agent"), 0o700))
	const kubeconfig = `current-context: c
contexts: [{name: c, context: {cluster: c, user: c}}]
clusters: [{name: c, cluster: {server: "https://127.0.0.2:%d", certificate-authority: ca.crt}}]
users: [{name: c, user: {token: suffrage}}]
`
	for file, text := range map[string][]byte{
		"kubeconfig":               fmt.Appendf(nil, kubeconfig, api.Listener.Addr().(*net.TCPAddr).Port),
		"ca.crt":                   pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw}),
		"agent/client-kubelet.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		"agent/client-kubelet.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, file), text, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
}
