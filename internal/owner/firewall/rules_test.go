package firewall

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
)

// TestFirewall and TestFirewallBesideOwnRules in mesh-tests/systemd load the rules into the three real firewalls.

func TestPortsFollowTheSettings(t *testing.T) {
	const hosts = " 10.0.0.1, 10.0.0.4"
	const clients = hosts + ", 10.42.0.0/16"
	for more, want := range map[string][]string{
		"": {"2379/tcp only" + clients, "2380/tcp only" + hosts, "7500/tcp only" + hosts},
		"member: {listen_peer: 'https://10.0.0.1:3380'}\nagent: {listen: '0.0.0.0:7500', expose_metrics: true}\n" +
			"endpoint: {client_port: 2479}\nauthority: {announce: true}": {
			"2379/tcp only" + clients, "2479/tcp only" + clients, "3380/tcp only" + hosts, "5353/udp also" + hosts,
			"7407/tcp only" + clients, "7500/tcp only" + hosts},
		"flavour: k3s\nk3s: {data_dir: DIR/k3s, config_dir: DIR/config.yaml.d}\nkubernetes: {kubeconfig: DIR/kubeconfig}": {
			"2379/tcp only" + clients, "2380/tcp only" + hosts, "6443/tcp also" + clients, "7500/tcp only" + hosts},
		"flavour: external\netcd: {endpoints: ['http://10.0.0.1:2379']}": {"7500/tcp only" + hosts},
	} {
		s, _, roster, err := settings.LoadHost(writeHost(t, more))
		if err != nil {
			t.Fatal(err)
		}
		guests := Guests{Hosts: []string{"10.0.0.4"}, Clients: []string{"10.42.0.0/16"}}
		rules, err := listRules(s, roster, guests, true, func() (uint16, error) { return 6443, nil })
		var got []string
		for _, r := range rules {
			who := map[bool]string{true: "only", false: "also"}[r.DropOthers]
			got = append(got, fmt.Sprintf("%d/%s %s %s", r.Port, r.Protocol, who, joinNetworks(r.From)))
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s:\ngot  %q, %v\nwant %q", more, got, err, want)
		}
	}
}

// writeHost returns the settings file of a host that was set up by hand.
func writeHost(t *testing.T, more string) string {
	dir := t.TempDir()
	key, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	self := identity.RosterHost{Name: "h1", Address: netip.MustParseAddr("10.0.0.1"), Port: 7500, Fingerprint: key.Fingerprint()}
	path := filepath.Join(dir, "suffrage.yaml")
	if err := errors.Join(key.Save(filepath.Join(dir, "host.key")),
		os.WriteFile(filepath.Join(dir, "roster.yaml"), []byte("hosts:\n"+self.Entry()), 0o600),
		os.WriteFile(path, []byte(strings.ReplaceAll("host: h1\ndir: DIR\ndata: DIR/data\n"+more, "DIR", dir)), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestParseNetworks(t *testing.T) {
	got, err := parseNetworks(strings.Fields("fd00::1 10.0.0.0 10.0.0.7 10.0.0.9/24 ::ffff:10.0.1.1 10.0.1.1 fe80::1%eth0"))
	if want := "10.0.0.0/24, 10.0.1.1, fd00::1, fe80::1"; err != nil || joinNetworks(got) != want {
		t.Errorf("got %v, %v; want %s", got, err, want)
	}
	for _, bad := range []string{"", "h4", "::/0", "10.0.0.1/33", "10.0.0.1:7400", "10.0.0.1 accept", "::ffff:10.0.0.0/120"} {
		if got, err := parseNetworks([]string{bad}); err == nil {
			t.Errorf("%q is read as %v", bad, got)
		}
	}
}

// A rule that closed the API server would cut off all pods.
func TestSharedPortIsClosedForNobody(t *testing.T) {
	for name, write := range Formats {
		var out strings.Builder
		write(&out, []Rule{{Port: 6443, Protocol: "tcp", From: []netip.Prefix{netip.MustParsePrefix("10.0.0.1/32")}}})
		_, rules, found := strings.Cut(out.String(), "6443")
		if !found || strings.Contains(rules, "drop") || strings.Contains(rules, "deny") {
			t.Errorf("%s:\n%s", name, &out)
		}
	}
}
