package hostcheck

import (
	"net/netip"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/k3s/k3sconfig"
)

func TestChoosePort(t *testing.T) {
	roster, err := identity.NewRoster([]identity.RosterHost{{Name: "h1", Address: netip.MustParseAddr("10.0.0.1"), Fingerprint: identity.Fingerprint{1}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		why, units, kubeconfig string
		want                   uint16
	}{
		{"nothing is set", "", "", 6443},
		{"a server", "--https-listen-port 7443", "https://10.0.0.1:8443", 7443},
		{"K3s serves others only on the supervisor's port", "--https-listen-port 7443 --supervisor-port 9345", "", 9345},
		{"an agent that joined at a host", "--server https://10.0.0.1:7443", "", 7443},
		{"an agent that joined at a host's name", "--server https://h1:7443", "", 7443},
		{"an agent that can become a server", "--server https://10.0.0.1:8443; --https-listen-port 7443", "", 7443},
		{"a load balancer", "--server https://10.0.0.100:8443", "https://api.example:443", 6443},
		{"an agent that joined at the forwarder", "--server https://127.0.0.1:16443", "https://10.0.0.1:7443", 7443},
		{"no port", "--https-listen-port 70000", "::", 6443},
	} {
		var k3s []k3sconfig.Settings
		for flags := range strings.SplitSeq(tt.units, ";") {
			s := k3sconfig.Settings{}
			s.Add(strings.Fields(flags))
			k3s = append(k3s, s)
		}
		if got := choosePort(k3s, tt.kubeconfig, roster); got != tt.want {
			t.Errorf("%s: %d, want %d", tt.why, got, tt.want)
		}
	}
}
