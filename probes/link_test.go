package probes_test

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
	"suffrage/probes"
)

func TestReadLink(t *testing.T) {
	root := plant(t, "laptop.tree")
	for _, tt := range []struct {
		why  string
		want fitness.Link
	}{
		{"no device below it", fitness.Link{Class: fitness.Virtual, Device: "lo"}},
		{"phy80211", fitness.Link{Class: fitness.Wifi, Device: "wlp0s20f3"}},
		{"the wireless folder; the name means nothing", fitness.Link{Class: fitness.Wifi, Device: "eth1"}},
		{"an Ethernet adapter on USB", fitness.Link{Class: fitness.Wired, Device: "enx00e04c680001"}},
		{"a modem", fitness.Link{Class: fitness.Cellular, Device: "wwan0"}},
		{"Tailscale over the dock, whose route is preferred", fitness.Link{Class: fitness.Wired, Device: "tailscale0", Note: "tailscale0 over enx00e04c680001"}},
		{"WireGuard the same", fitness.Link{Class: fitness.Wired, Device: "wg0", Note: "wg0 over enx00e04c680001"}},
		{"a bridge is no overlay", fitness.Link{Class: fitness.Virtual, Device: "br0"}},
	} {
		got, err := probes.ReadLink(root, tt.want.Device)
		if err != nil {
			t.Errorf("%s: %v", tt.want.Device, err)
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s: -want +got:\n%s", tt.why, diff)
		}
	}

	put(t, root, `proc/net/route = Iface\tDestination\nwlp0s20f3 00000000 0101A8C0 0003 0 0 600 00000000 0 0 0\n`)
	if got, err := probes.ReadLink(root, "tailscale0"); err != nil || got.Class != fitness.Wifi {
		t.Errorf("undocked: %+v, %v, want wifi", got, err)
	}
	put(t, root, `proc/net/route = Iface\tDestination\ntailscale0 00000000 0101A8C0 0003 0 0 1 00000000 0 0 0\n`)
	if got, err := probes.ReadLink(root, "tailscale0"); err != nil || got.Class != fitness.Virtual || got.Note == "" {
		t.Errorf("the overlay carries the default route: %+v, %v, want virtual and a note", got, err)
	}
}

func TestWifiOnARealKernel(t *testing.T) {
	for tree, want := range map[string]fitness.Link{
		"kernel-wifi.tree":      {Class: fitness.Wifi, Device: "wlan0"},
		"kernel-vlan.tree":      {Class: fitness.Wifi, Device: "vlan7", Note: "vlan7 over wlan0"},
		"kernel-bond.tree":      {Class: fitness.Wifi, Device: "bond0", Note: "bond0 over wlan0"},
		"kernel-wireguard.tree": {Class: fitness.Wifi, Device: "wg0", Note: "wg0 over bond0 over wlan0"},
	} {
		if got, err := probes.ReadLink(plant(t, tree), want.Device); err != nil || got != want {
			t.Errorf("%s: %+v, %v, want %+v", tree, got, err, want)
		}
		if got, err := probes.ReadLink(plant(t, tree), "eth0"); err != nil || got.Class != fitness.Virtual {
			t.Errorf("%s: the card beside the radio is %+v, %v", tree, got, err)
		}
	}
}

// Each case puts the device top on the laptop's cable and radio.
func TestDevicesBelowDecideTheClass(t *testing.T) {
	const cable, radio = "enx00e04c680001", "wlp0s20f3"
	lower := func(device string) string { return "top/lower_" + device + " -> ../" + device }
	both := []string{lower(cable), lower(radio), radio + "/operstate = up"}
	bothUp := append(slices.Clone(both), cable+"/operstate = up")

	for _, c := range []struct {
		name  string
		files []string
		class fitness.LinkClass
		note  string
	}{
		{"a bond that uses the cable", append(slices.Clone(bothUp), "top/bonding/active_slave = "+cable), fitness.Wired, "top over " + cable},
		{"a bond that uses the radio", append(slices.Clone(bothUp), "top/bonding/active_slave = "+radio), fitness.Wifi, "top over " + radio},
		{"a bond that uses both", append(slices.Clone(bothUp), `top/bonding/active_slave = \n`), fitness.Wifi, "top over " + radio},
		{"an access point", append(slices.Clone(bothUp), "top/uevent = DEVTYPE=bridge"), fitness.Wired, "top over " + cable},
		{"a bridge without its cable", append(slices.Clone(both), "top/uevent = DEVTYPE=bridge"), fitness.Wifi, "top over " + radio},
		{"a VLAN on a bridge", []string{lower("br0"), "br0/lower_eth1 -> ../eth1"}, fitness.Wifi, "top over br0 over eth1"},
		{"only tunnels and devices that have gone", []string{lower("tailscale0"), lower("gone0")}, fitness.Virtual, ""},
		{"a circle", []string{lower("top")}, fitness.Virtual, ""},
	} {
		root := plant(t, "laptop.tree")
		for _, file := range c.files {
			put(t, root, "sys/class/net/"+file)
		}

		want := fitness.Link{Class: c.class, Device: "top", Note: c.note}
		if got, err := probes.ReadLink(root, "top"); err != nil || got != want {
			t.Errorf("%s: %+v, %v, want %+v", c.name, got, err, want)
		}
	}
}

func TestOverlayWithTheDefaultRoute(t *testing.T) {
	root := plant(t, "laptop.tree")
	put(t, root, `proc/net/route = Iface\nwg0 00000000 00000000 0001 0 0 50 00000000 0 0 0\n`+
		`eth1 00000000 0101A8C0 0003 0 0 600 00000000 0 0 0\n`)
	if got, err := probes.ReadLink(root, "wg0"); err != nil || got.Note != "wg0 over eth1" {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestCardOfAVirtualMachineIsNotWired(t *testing.T) {
	for _, c := range []struct {
		driver, vendor string
		want           fitness.LinkClass
	}{
		{"virtio_net", "Apple Inc.", fitness.Virtual},
		{"hv_netvsc", "Microsoft Corporation", fitness.Virtual},
		{"e1000", "innotek GmbH", fitness.Virtual},
		{"e1000", "Dell Inc.", fitness.Wired},
		{"r8152", "Microsoft Corporation", fitness.Wired},
	} {
		root := t.TempDir()
		put(t, root, "sys/class/net/eth0/device/driver -> ../../drivers/"+c.driver)
		put(t, root, "sys/class/dmi/id/sys_vendor = "+c.vendor)
		if got, err := probes.ReadLink(root, "eth0"); err != nil || got.Class != c.want {
			t.Errorf("%s on a machine of %s is %s, want %s: %v", c.driver, c.vendor, got.Class, c.want, err)
		}
	}
}

func TestReadLinkRefuses(t *testing.T) {
	root := plant(t, "laptop.tree")
	for _, tt := range []struct{ why, device, want string }{
		{"a plain file among the devices", "bonding_masters", "is a file"},
		{"a link that leads nowhere", "gone0", "went away"},
		{"no such device", "eth7", "went away"},
		{"a name that would leave the folder", "../../devices", "no network device"},
		{"no name", "", "no network device"},
	} {
		if l, err := probes.ReadLink(root, tt.device); err == nil || !strings.Contains(err.Error(), tt.want) || l.Class != fitness.UnknownLink {
			t.Errorf("%s: %+v, %v, want unknown and %q", tt.why, l, err, tt.want)
		}
	}
}

func TestDeviceOf(t *testing.T) {
	for _, addr := range []string{"127.0.0.1", "127.0.7.101"} {
		if d, err := probes.DeviceOf(netip.MustParseAddr(addr)); err != nil || d != "lo" {
			t.Errorf("%s: %q, %v, want lo", addr, d, err)
		}
	}
	if d, err := probes.DeviceOf(netip.MustParseAddr("192.0.2.77")); err == nil || !strings.Contains(err.Error(), "192.0.2.77") {
		t.Errorf("%q, %v, want an error that names the address", d, err)
	}
}

func TestEveryLinkHere(t *testing.T) {
	names, err := os.ReadDir("/sys/class/net")
	if err != nil {
		t.Skipf("no sysfs: %v", err)
	}
	for _, n := range names {
		if l, err := probes.ReadLink("/", n.Name()); err != nil && n.Name() != "bonding_masters" {
			t.Errorf("%s: %+v, %v", n.Name(), l, err)
		}
	}
}
