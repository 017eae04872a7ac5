package main

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/distro"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
)

// The settings that init and join write on a host with K3s are correct, and say where K3s is.
func TestK3sSettings(t *testing.T) {
	usual := distro.K3s.Paths
	for _, dirs := range []distro.Paths{usual, {DataDir: "/data/k3s", ConfigDir: "/etc/k3s.yaml.d", AgentUnit: usual.AgentUnit}} {
		k := &k3sHere{dirs: dirs}
		was := settings.Default()
		was.Host, was.Data = "h1", t.TempDir()
		file := filepath.Join(t.TempDir(), "suffrage.yaml")
		text := writtenSettings("suffrage init", k.on(was))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := settings.Read(file)
		if err != nil || s.Host != "h1" || s.Flavour != "k3s" || s.K3s != dirs || s.Agent.Unit != distro.K3s.ServerUnit {
			t.Errorf("%s: %+v, %v", text, s.K3s, err)
		}
		if err := s.Validate(); err != nil {
			t.Errorf("%s: %v", text, err)
		}
		if dirs == usual && strings.Contains(text, "data_dir") {
			t.Errorf("it says what is so anyway: %s", text)
		}
	}
}

// Each of K3s's other servers gets a line, until it has joined.
func TestK3sMissing(t *testing.T) {
	k := &k3sHere{address: netip.MustParseAddr("10.0.0.1"), others: []string{"10.0.0.2", "10.0.0.3"}}
	l := &identity.List{Hosts: []identity.RosterHost{{Name: "h1", Address: k.address}}}
	if n := k.missing(l); n != 2 {
		t.Errorf("%d are missing, want 2", n)
	}
	l.Hosts = append(l.Hosts, identity.RosterHost{Name: "h3", Address: netip.MustParseAddr("10.0.0.3")})
	if n := k.missing(l); n != 1 {
		t.Errorf("%d are missing, want 1", n)
	}
	if _, err := k.at("10.0.0.9"); err == nil || !strings.Contains(err.Error(), "leave --address out") {
		t.Errorf("another address than K3s's: %v", err)
	}
}

// A host has the name of its Node.
func TestK3sName(t *testing.T) {
	for _, tt := range []struct {
		k          k3sHere
		given      string
		want, says string
	}{
		{k3sHere{server: true, node: "h1"}, "", "h1", ""},
		{k3sHere{server: true, node: "h1"}, "h1", "h1", ""},
		{k3sHere{server: true, node: "h1"}, "h9", "", "leave --name out"},
		{k3sHere{server: true, node: "h1.lan"}, "", "", "names in Suffrage have no dots"},
		{k3sHere{node: "attic"}, "", "attic", ""},
		{k3sHere{node: "attic"}, "h4", "h4", ""}, // perhaps of a fleet with an etcd of its own
	} {
		e := enteringIn(t, "--name", tt.given)
		e.s.Host, e.k3s = "", &tt.k
		err := e.named()
		if e.s.Host != tt.want || (err != nil) != (tt.says != "") || err != nil && !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%+v with --name %q: %q, %v", tt.k, tt.given, e.s.Host, err)
		}
	}
}
