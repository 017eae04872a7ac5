package host

import (
	"os"
	"slices"
	"testing"

	"suffrage/internal/k3s/k3stest"
)

// K3s refuses a new server whose variables for flannel differ from the others'. They have no flags.
func TestCarryTheVariablesOfFlannel(t *testing.T) {
	server := k3stest.NewFiles(t, "config.yaml", "disable: traefik")
	server.Environment = []string{"K3S_FLANNEL_VXLAN_PORT=4789", "K3S_FLANNEL_VXLAN_DIRECT_ROUTING=false", "K3S_FLANNEL_IFACE=eth1"}
	in := newIncoming(t, server.Bundle())
	in.Environment = []string{"K3S_FLANNEL_VXLAN_VNI=7"}

	give(t, in.server(), in.start())
	in.hasSettingsOf(server.Bundle())
	got, err := in.Unit().Environ()
	if want := []string{"K3S_FLANNEL_VXLAN_PORT=4789", "K3S_FLANNEL_VXLAN_VNI=1"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("K3s starts with %q, want %q: %v", got, want, err)
	}
	if remarks, err := in.Unit().Remarks(in.Path("config.yaml.d")); err != nil || len(remarks.Unknown) > 0 {
		t.Errorf("K3s gets the keys %v: %v", remarks.Unknown, err)
	}
	if facts := in.Bundle().Facts(); len(facts.Unknown) > 0 || !slices.Contains(facts.Carried, "K3S_FLANNEL_VXLAN_PORT") {
		t.Errorf("the host reports %+v", facts)
	}

	give(t, in.server(), in.retire())
	if _, err := os.Stat(in.Path("config.yaml.d/suffrage-carried.env")); err == nil {
		t.Error("the variables outlast the vote")
	}
}
