package machine

import (
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/procfs"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
)

// An address that may move to another host is never a host's own.
func TestPlaceThatStays(t *testing.T) {
	s := settings.Default()
	s.Address.IP = []string{"192.168.50.10/24", "2001:db8::10/64"}
	for _, tt := range []struct{ why, all, want string }{
		{"the virtual IP comes first after a new lease of DHCP", "192.168.50.10/32 192.168.50.23/24", "192.168.50.23"},
		{"the owner gave it the network's prefix", "192.168.50.10/24 192.168.50.23/24", "192.168.50.23"},
		{"IPv6", "2001:db8::10/128 2001:db8::5/128", "2001:db8::5"},
		{"kube-vip's", "192.168.50.99/32 192.168.50.23/24", "192.168.50.23"},
		{"a cloud gives each host a /32", "10.1.0.7/32", "10.1.0.7"},
		{"an address of the loopback interface, for a router", "127.0.0.1/8 10.1.0.7/32", "127.0.0.1 10.1.0.7"},
		{"nothing is left", "192.168.50.10/32", ""},
	} {
		var all []netip.Prefix
		for text := range strings.FieldsSeq(tt.all) {
			all = append(all, netip.MustParsePrefix(text))
		}
		var got []string
		for _, a := range fixedAddresses(s, all) {
			got = append(got, a.String())
		}
		if !slices.Equal(got, strings.Fields(tt.want)) {
			t.Errorf("%s: %v stay of %s, want %s", tt.why, got, tt.all, tt.want)
		}
	}
	if _, err := DetectAddress(s, "192.168.50.10"); err == nil || !strings.Contains(err.Error(), "192.168.50.10 is the virtual IP") {
		t.Errorf("--address with the fleet's: %v", err)
	}
}

// A host that has the virtual IP gets another one of its own, and the kernel lists the fleet's first.
func TestPlaceBesideTheFleetsAddress(t *testing.T) {
	if !membertest.OwnNetwork(t) {
		return
	}
	for _, line := range []string{
		"link add lan type veth peer name cable",
		"link set cable up",
		"link set lan up",
		"address add 192.168.50.10/32 dev lan valid_lft 60 preferred_lft 0",
		"address add 192.168.50.23/24 dev lan",
		"route add default via 192.168.50.1",
	} {
		if out, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", line, err, out)
		}
	}
	s := settings.Default()
	s.Address.IP = []string{"192.168.50.10/24"}
	if got, err := DetectAddress(s, ""); err != nil || got.Address.String() != "192.168.50.23" {
		t.Errorf("%v, %v; want 192.168.50.23", got, err)
	}
}

func TestChooseAddress(t *testing.T) {
	net := func(name string, addresses ...string) netInterface {
		n := netInterface{name: name, up: true}
		for _, a := range addresses {
			n.addresses = append(n.addresses, netip.MustParseAddr(a))
		}
		return n
	}
	lo, eth0, eth1 := net("lo", "127.0.0.1", "::1"), net("eth0", "fe80::1", "2001:db8::1", "192.168.1.5"), net("eth1", "10.0.0.5")
	tailscale, wg, mesh := net("tailscale0", "fd7a::1", "100.64.0.1"), net("wg0", "10.9.0.1"), net("mesh", "10.8.0.1")
	mesh.wireguard = true
	down := tailscale
	down.up = false
	for _, tt := range []struct {
		all       []netInterface
		route     string
		want, why string
	}{
		{[]netInterface{lo, eth0, wg, tailscale}, "eth0", "100.64.0.1", "Tailscale's, on tailscale0"},
		{[]netInterface{lo, eth0, wg, down}, "eth0", "10.9.0.1", "WireGuard's, on wg0"},
		{[]netInterface{lo, eth0, mesh}, "eth0", "10.8.0.1", "WireGuard's, on mesh"},
		{[]netInterface{lo, eth0, eth1}, "eth1", "10.0.0.5", "the one of the default route, on eth1"},
		{[]netInterface{lo, eth1}, "", "10.0.0.5", "its only address"},
		{[]netInterface{lo, eth0, eth1}, "", "", "choose one with --address"},
		{[]netInterface{lo}, "", "", "no address that other hosts can reach"},
	} {
		got, err := pickAddress(tt.all, tt.route)
		if tt.want == "" {
			if err == nil || !strings.Contains(err.Error(), tt.why) {
				t.Errorf("%v: %v, %v", tt.all, got, err)
			}
		} else if err != nil || got.Address.String() != tt.want || got.Why != tt.why {
			t.Errorf("%v: %v, %v; want %s, %s", tt.all, got, err, tt.want, tt.why)
		}
	}
}

func TestDefaultInterface(t *testing.T) {
	routes := []procfs.NetRouteLine{
		{Iface: "wlan0", Metric: 600}, {Iface: "eth0", Metric: 100}, {Iface: "eth1", Destination: 0x0001A8C0, Mask: 0x00FFFFFF},
	}
	if got := defaultInterface(routes); got != "eth0" {
		t.Errorf("%q, want the route with the lowest metric", got)
	}
	if got := defaultInterface(nil); got != "" {
		t.Errorf("without routes: %q", got)
	}
}
