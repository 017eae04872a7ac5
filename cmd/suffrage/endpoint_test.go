package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/identity"
	"suffrage/internal/settings"
)

// With an endpoint, the certificate of its clients is watched too.
func TestCertificates(t *testing.T) {
	s := settings.Default()
	s.Dir, s.Etcd.Cert = "/d", "/d/host.crt"
	if got := watchedCertificates(s); !slices.Equal(got, []string{"/d/host.crt"}) {
		t.Errorf("without an endpoint: %v", got)
	}
	s.Endpoint.Listen = "127.0.0.1:2379"
	if got := watchedCertificates(s); !slices.Equal(got, []string{"/d/host.crt", "/d/datastore.crt"}) {
		t.Errorf("with an endpoint: %v", got)
	}
	s.Etcd.Cert = ""
	if got := watchedCertificates(s); got != nil {
		t.Errorf("without TLS: %v", got)
	}
}

// The first API server is this host's own, and each host has another order.
func TestAPIServers(t *testing.T) {
	s := settings.Default()
	s.Host, s.Dir, s.Data = "h2", t.TempDir(), t.TempDir()
	var text strings.Builder
	text.WriteString("hosts:\n")
	for i, name := range []string{"h1", "h2", "h3"} {
		key, err := identity.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&text, "- {name: %s, address: 10.0.0.%d, fingerprint: %q}\n", name, i+1, key.Fingerprint())
	}
	servers := apiServers(s)
	if got := servers(); got != nil {
		t.Errorf("without a roster: %v", got)
	}
	if err := os.WriteFile(filepath.Join(s.Dir, "roster.yaml"), []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := servers(); !slices.Equal(got, []string{"10.0.0.2:6443", "10.0.0.3:6443", "10.0.0.1:6443"}) {
		t.Errorf("%v", got)
	}
}
