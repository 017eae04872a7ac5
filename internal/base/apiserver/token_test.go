package apiserver

import (
	"encoding/base64"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// A new token in the kubeconfig counts from the next call on.
func TestRenewedToken(t *testing.T) {
	said := ""
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { said = r.Header.Get("Authorization") }))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	write := func(text string, at int) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(file, time.Time{}, time.Unix(int64(at), 0)); err != nil {
			t.Fatal(err)
		}
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	config := strings.NewReplacer("SERVER", server.URL, "CA", base64.StdEncoding.EncodeToString(ca)).Replace(`apiVersion: v1
kind: Config
current-context: fleet
contexts: [{name: fleet, context: {cluster: fleet, user: suffrage}}]
clusters: [{name: fleet, cluster: {server: SERVER, certificate-authority-data: CA}}]
users: [{name: suffrage, user: {token: first}}]
`)
	write(config, 1)
	cfg, err := Config{Kubeconfig: file}.Server()
	if err != nil {
		t.Fatal(err)
	}
	c, err := New(cfg, schema.GroupVersion{Version: "v1"}, runtime.NewScheme())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i, tt := range []struct{ text, want string }{
		{config, "Bearer first"},
		{strings.Replace(config, "first", "second", 1), "Bearer second"},
		{"half: [", "Bearer second"},
		{strings.Replace(config, "first", "third", 1), "Bearer third"},
	} {
		write(tt.text, i+1)
		if err := c.Verb("GET").Resource("nodes").Do(t.Context()).Error(); err != nil {
			t.Error(err)
		}
		if said != tt.want {
			t.Errorf("call %d was made with %q, want %q", i, said, tt.want)
		}
	}
}
