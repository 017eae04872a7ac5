package machine

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
)

// crowdedHost has keepalived's address first, then its own, and then kube-vip's.
func crowdedHost() networks {
	all := networks{}
	for name, texts := range map[string]string{
		"eth0": "192.168.1.50/24 192.168.1.21/24 192.168.1.60/32 fe80::1/64", "wlan0": "192.168.1.22/24", "wg0": "172.30.0.2/24 172.30.0.9/32",
	} {
		for text := range strings.FieldsSeq(texts) {
			all[name] = append(all[name], netip.MustParsePrefix(text))
		}
	}
	return all
}

func TestK3sAddress(t *testing.T) {
	for _, tt := range []struct{ flags, node, want string }{
		{"", "192.168.1.21", "192.168.1.21"},
		{"", "", "invalid IP"},
		{"", "192.168.1.60", "invalid IP"}, // K3s started while it had kube-vip's address
		{"", "192.168.1.99", "invalid IP"},
		{"--node-ip 192.168.1.22,fd00::1 --flannel-iface wg0", "192.168.1.21", "192.168.1.22"},
		{"--flannel-iface wg0", "", "172.30.0.2"},
		{"--flannel-iface eth0", "192.168.1.21", "192.168.1.21"},
		{"--vpn-auth-file /vpn --node-ip 192.168.1.21", "172.30.0.2", "172.30.0.2"},
	} {
		given := k3sconfig.Settings{}
		given.Add(strings.Fields("k3s agent " + tt.flags))
		if got := chooseK3sAddress(settings.Default(), given, crowdedHost(), func() string { return tt.node }); got.Address.String() != tt.want {
			t.Errorf("%q, and a Node at %q: %v, want %s", tt.flags, tt.node, got, tt.want)
		}
	}
}

func TestAddressesBeside(t *testing.T) {
	var got []string
	for _, a := range crowdedHost().beside(netip.MustParseAddr("192.168.1.50")) {
		got = append(got, a.String())
	}
	if slices.Sort(got); strings.Join(got, " ") != "192.168.1.21 192.168.1.22 192.168.1.60" {
		t.Errorf("%v, want the others on its interface and in its subnet", got)
	}
}
