package ready

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
)

// kubeletFiles writes what K3s writes for the kubelet of Node h3, and returns the data directory.
func kubeletFiles(t *testing.T, server *httptest.Server) string {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	name := &x509.Certificate{Subject: pkix.Name{CommonName: "system:node:h3"}}
	cert, certErr := x509.CreateCertificate(rand.Reader, name, name, public, private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	dir := filepath.Join(t.TempDir(), "agent")
	err := errors.Join(certErr, keyErr, os.Mkdir(dir, 0o700))
	for file, text := range map[string][]byte{
		"kubelet.kubeconfig": fmt.Appendf(nil, "apiVersion: v1\nclusters:\n- name: local\n  cluster:\n    server: %s\n", server.URL),
		"client-kubelet.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		"client-kubelet.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"server-ca.crt":      pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, file), text, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Dir(dir)
}

func TestNodeLease(t *testing.T) {
	var refusal atomic.Pointer[string]
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch text := refusal.Load(); {
		case text != nil:
			http.Error(w, `{"kind":"Status","message":"`+*text+`"}`, http.StatusServiceUnavailable)
		case r.URL.Path != "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/h3":
			http.NotFound(w, r)
		default:
			fmt.Fprint(w, `{"spec":{"holderIdentity":"h3","renewTime":"2026-03-01T12:00:00.000000Z"}}`)
		}
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	c := Client{K3s: kubeletFiles(t, server)}

	if renewed, err := c.NodeLease(t.Context()); err != nil || renewed != "2026-03-01T12:00:00.000000Z" {
		t.Errorf("%q, %v", renewed, err)
	}
	for text, misrouted := range map[string]bool{"apiserver disabled": true, "apiserver not ready": false} {
		refusal.Store(&text)
		if _, err := c.NodeLease(t.Context()); err == nil || errors.Is(err, ErrAPIDisabled) != misrouted {
			t.Errorf("%s: %v", text, err)
		}
	}
	refusal.Store(nil)
	if err := os.WriteFile(filepath.Join(c.K3s, "agent", "server-ca.crt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.NodeLease(t.Context()); err == nil {
		t.Error("a server that K3s's CA has not signed was trusted")
	}
	if _, err := (Client{K3s: t.TempDir()}).NodeLease(t.Context()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("before K3s has written its files: %v", err)
	}
}

// The kubelet keeps the annotation when it renews the Lease.
func TestOwnRenewalIsNoSignOfTheKubelet(t *testing.T) {
	for renewTime, byKubelet := range map[string]bool{"12:00:00": false, "12:00:10": true} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"metadata":{"annotations":{%q:"12:00:00"}},"spec":{"renewTime":%q}}`, RenewedAnnotation, renewTime)
		}))
		if renewed, err := (Client{K3s: kubeletFiles(t, server)}).NodeLease(t.Context()); (err == nil) != byKubelet {
			t.Errorf("renewed at %s: %q, %v", renewTime, renewed, err)
		}
		server.Close()
	}
}
