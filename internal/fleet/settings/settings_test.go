package settings

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
)

// The printed example is what the defaults are, key by key.
func TestExampleIsTheDefaults(t *testing.T) {
	want := Default()
	want.Host = "h1"
	var got Settings // not the defaults: every key has to be there
	if err := config.Decode("example.yaml", []byte(Example), &got); err != nil {
		t.Fatal(err)
	}
	// It is the member's, not a key of its own.
	got.Controller.Lease.ElectionTimeout = want.Controller.Lease.ElectionTimeout
	// Nothing written and nothing there are the same.
	got.Member.InitialCluster, got.Etcd.Endpoints = want.Member.InitialCluster, want.Etcd.Endpoints
	if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Settings{})); diff != "" {
		t.Errorf("example.yaml differs from DefaultSettings (-defaults +example):\n%s", diff)
	}
}

func TestCollide(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		want bool
	}{
		{"127.0.0.1:7405", "127.0.0.1:7405", true},
		{"127.0.0.1:7405", "127.0.0.1:7406", false},
		{"127.0.0.1:7405", "100.64.0.1:7405", false},
		{"0.0.0.0:2379", "127.0.0.1:2379", true},
		{"127.0.0.1:7401", ":7401", true},
		{"[::]:7401", "127.0.0.1:7401", true},
		{"0.0.0.0:7401", "[::1]:7401", false},
		{"localhost:7401", "127.0.0.1:7401", true},
		{"127.0.0.1:0", "127.0.0.1:0", false}, // the kernel chooses two
		{"", "", false},                       // both are off
		{"h1.lan:7401", "h1.lan:7401", false}, // nobody knows without asking DNS
	} {
		if got := collide(tt.a, tt.b); got != tt.want {
			t.Errorf("collide(%q, %q) = %t, want %t", tt.a, tt.b, got, tt.want)
		}
	}
}

// What endpoint.listen may be, and whether clients accept the host's certificate there.
func TestEndpointIsNamed(t *testing.T) {
	s := Default()
	s.Dir = t.TempDir()
	s.Etcd.Cert = filepath.Join(s.Dir, "host.crt")
	key, kerr := identity.GenerateKey()
	authority, aerr := identity.NewAuthority(s.Dir)
	if err := errors.Join(kerr, aerr); err != nil {
		t.Fatal(err)
	}
	h1 := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("10.0.0.1"), Fingerprint: key.Fingerprint()}
	roster, rerr := identity.NewRoster([]identity.RosterHost{h1})
	csr, qerr := identity.Request(key, h1.Name, h1.Address)
	if err := errors.Join(rerr, qerr); err != nil {
		t.Fatal(err)
	}
	cert, err := authority.Sign(csr, roster, 0)
	if err := errors.Join(err, os.WriteFile(s.Etcd.Cert, cert, 0o644)); err != nil {
		t.Fatal(err)
	}
	for listen, named := range map[string]bool{"": true, "127.0.0.1:2379": true, "[::1]:2379": true, "127.0.0.2:2379": false} {
		s.Endpoint.Listen = listen
		if err := s.Endpoint.Validate(); err != nil {
			t.Errorf("%s: %v", listen, err)
		}
		if said := strings.Join(s.Warnings(), "; "); (said == "") != named {
			t.Errorf("%s: %q", listen, said)
		}
	}
}
