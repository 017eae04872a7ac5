package systemd

import (
	"fmt"
	"os"
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/kernel"
	"suffrage/mesh-tests/part"
)

// TestKernelWifi moves the host's address to a simulated radio, and to devices on top of it. The radio has no access
// point: the agent looks only at the devices.
func TestKernelWifi(t *testing.T) {
	part.In(part.KernelProbes)
	if ranWithKernel(t, realProbes) {
		return
	}
	v := bootVM(t, "h1", mesh+"11", kernel.Hardware{})
	v.enter("sudo suffrage init --address " + v.address)
	v.enter("modprobe mac80211_hwsim radios=1; modprobe bonding max_bonds=0; systemctl stop systemd-networkd.socket systemd-networkd")

	printTree, err := os.ReadFile("testdata/net-tree.sh")
	v.must(err)

	previous := "eth0"
	for _, c := range []struct{ name, device, make string }{
		{"wifi", "wlan0", "ip link set wlan0 up"},
		{"vlan", "vlan7", "ip link add link wlan0 name vlan7 up type vlan id 7"},
		{"bond", "bond0", "ip link del vlan7; ip link set wlan0 down; ip link add bond0 up type bond mode active-backup; " +
			"ip link set wlan0 master bond0"},
		{"wireguard", "wg0", "ip link add wg0 up type wireguard; ip addr add 10.9.0.2/24 dev bond0; ip route add default via 10.9.0.1"},
	} {
		v.step(c.name, nil, func(t *testing.T) {
			v.enter(fmt.Sprintf("ip -4 addr flush %s; %s; ip addr add %s/24 dev %s", previous, c.make, v.address, c.device))
			previous = c.device
			v.keep("probes/testdata/kernel-"+c.name+".tree", v.run("sh", "-c", string(printTree)))

			var link fitness.Link
			v.awaitHost("h1", "the agent sees "+c.device, func(h membership.Host) error {
				if link = h.Facts.Link; link.Device != c.device {
					return fmt.Errorf("it sees %+v", link)
				}
				return nil
			})
			t.Logf("%+v", link)
			if link.Class != fitness.Wifi {
				t.Errorf("the class is %s", link.Class)
			}
		})
	}
}
