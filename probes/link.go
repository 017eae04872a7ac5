package probes

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/procfs"

	"suffrage/fitness"
	"suffrage/internal/base/durable"
)

// DeviceOf finds the network device that holds a host's mesh address. An
// address of 127.0.0.0/8 lies on the loopback device without being listed.
func DeviceOf(addr netip.Addr) (string, error) {
	devices, err := net.Interfaces()
	if err != nil {
		return "", fmt.Errorf("probes: link: list network devices: %w", err)
	}
	for _, d := range devices {
		addrs, err := d.Addrs()
		if err != nil {
			return "", fmt.Errorf("probes: link: addresses of %s: %w", d.Name, err)
		}
		for _, a := range addrs {
			p, err := netip.ParsePrefix(a.String())
			if err != nil {
				continue
			}
			if p.Addr().Unmap() == addr || addr.IsLoopback() && p.Contains(addr) {
				return d.Name, nil
			}
		}
	}
	return "", fmt.Errorf("probes: link: no network device holds the mesh address %s: is the mesh up, and is this host's address in the host list right?", addr)
}

// ReadLink gives the class of a device, from sysfs below root. What carries the packets is what sleeps and fades. So a
// bond, a VLAN or a bridge gets the class of the device below it, and an overlay network (Tailscale, WireGuard) that
// of the device with the default route. The note names those devices.
func ReadLink(root, device string) (fitness.Link, error) {
	own, err := findCarrier(root, device, maxNesting)
	if err != nil {
		return fitness.Link{Class: fitness.UnknownLink, Device: device}, err
	}
	if own.class != fitness.Virtual || !isOverlay(root, device) {
		return own.asLink(), nil
	}

	link := own.asLink()
	routed, err := defaultRoute(root)
	if err != nil {
		link.Note = device + " is an overlay; what carries it is not known"
		return link, nil
	}
	below, err := findCarrier(root, routed, maxNesting)
	if err != nil {
		link.Note = fmt.Sprintf("%s is an overlay over %s, whose class is not known", device, routed)
		return link, nil
	}
	return below.under(device).asLink(), nil
}

// maxNesting is how many devices the kernel lets lie below each other (MAX_NEST_DEV).
const maxNesting = 8

// carrier is the class of what carries a device's packets, and the devices from the top down to that one.
type carrier struct {
	class   fitness.LinkClass
	devices []string
}

// under returns the carrier of a device that lies on top of this one.
func (c carrier) under(device string) carrier {
	return carrier{c.class, append([]string{device}, c.devices...)}
}

func (c carrier) asLink() fitness.Link {
	link := fitness.Link{Class: c.class, Device: c.devices[0]}
	if len(c.devices) > 1 {
		link.Note = strings.Join(c.devices, " over ")
	}
	return link
}

// findCarrier follows a device down to the hardware, through at most depth devices. If there is no hardware
// below it, the device is its own carrier.
func findCarrier(root, device string, depth int) (carrier, error) {
	class, err := classOf(root, device)
	own := carrier{class, []string{device}}
	dir := filepath.Join(root, "sys/class/net", device)
	if err != nil || depth == 0 || durable.Exists(dir, "device") {
		return own, err
	}

	var hardware []carrier
	for _, lower := range devicesInUseBelow(dir) {
		c, err := findCarrier(root, lower, depth-1)
		if err == nil && c.class != fitness.Virtual { // a bridge's ports come and go with its containers
			hardware = append(hardware, c)
		}
	}
	if len(hardware) == 0 {
		return own, nil
	}

	// A bridge with a cable and a radio is an access point, and reaches the other hosts by the cable.
	if devtype(dir) == "bridge" {
		return slices.MinFunc(hardware, compareCarriers).under(device), nil
	}

	// A bond without an active device spreads the packets over all, so the worst one counts.
	return slices.MaxFunc(hardware, compareCarriers).under(device), nil
}

// compareCarriers sorts the steadiest kind of hardware first.
func compareCarriers(a, b carrier) int {
	order := []fitness.LinkClass{fitness.Wired, fitness.Wifi, fitness.Cellular}
	return slices.Index(order, a.class) - slices.Index(order, b.class)
}

// devicesInUseBelow names the devices directly below one: a bond's active device, or else those that are not down. If
// all are down, it names all, so that the class does not change while a link is lost.
func devicesInUseBelow(dir string) []string {
	if active := readValue(dir, "bonding/active_slave"); active != "" {
		return []string{active}
	}

	var all, inUse []string
	entries, _ := os.ReadDir(dir) // a device that has gone has nothing below it
	for _, entry := range entries {
		name, isLower := strings.CutPrefix(entry.Name(), "lower_")
		if !isLower {
			continue
		}

		all = append(all, name)
		state := readValue(dir, entry.Name()+"/operstate")
		if state == "up" || state == "unknown" { // some drivers never tell
			inUse = append(inUse, name)
		}
	}
	if len(inUse) == 0 {
		return all
	}
	return inUse
}

// readValue returns the text of a file of sysfs, or "" if it is missing.
func readValue(dir, name string) string {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text))
}

// classOf resolves one link and never recurses: following sysfs's links runs in
// circles. Names mean nothing (wlan0 can be anything); phy80211 is always there
// for today's wireless stack, the wireless folder is an optional kernel feature,
// and either is enough.
func classOf(root, device string) (fitness.LinkClass, error) {
	// A device's name can hold neither; this one may come from elsewhere.
	if device == "" || device == "." || device == ".." || strings.ContainsAny(device, "/\x00") {
		return fitness.UnknownLink, fmt.Errorf("probes: link: %q is no network device", device)
	}
	dir := filepath.Join(root, "sys/class/net", device)
	info, err := os.Stat(dir) // resolves the one link
	if errors.Is(err, fs.ErrNotExist) {
		return fitness.UnknownLink, fmt.Errorf("probes: link: %s is not there: the device %s went away, or sysfs is not mounted", dir, device)
	}
	if err != nil {
		return fitness.UnknownLink, fmt.Errorf("probes: link: %w", err)
	}
	if !info.IsDir() {
		// bonding_masters is a plain file among the devices.
		return fitness.UnknownLink, fmt.Errorf("probes: link: %s is a file, not a device", dir)
	}
	uevent := devtype(dir)
	switch {
	case durable.Exists(dir, "phy80211"), durable.Exists(dir, "wireless"), uevent == "wlan":
		return fitness.Wifi, nil
	case uevent == "wwan":
		return fitness.Cellular, nil
	case !durable.Exists(dir, "device"), isOfHypervisor(root, dir):
		return fitness.Virtual, nil
	}
	return fitness.Wired, nil
}

// The drivers of network cards that exist only in virtual machines, and how hypervisors name themselves in DMI.
var (
	paravirtualDrivers = []string{"virtio_net", "hv_netvsc", "vmxnet3", "vif"}
	hypervisorVendors  = []string{"QEMU", "VMware", "innotek", "Parallels", "Xen"}
)

// isOfHypervisor reports whether a network card is a virtual machine's. Such a card looks wired, even if the machine
// below it is on Wi-Fi. An emulated card has the driver of a real one, so the machine's vendor counts too.
func isOfHypervisor(root, dir string) bool {
	driver, _ := os.Readlink(filepath.Join(dir, "device/driver"))
	vendor, _ := os.ReadFile(filepath.Join(root, "sys/class/dmi/id/sys_vendor")) // many boards have no DMI
	return slices.Contains(paravirtualDrivers, filepath.Base(driver)) ||
		slices.ContainsFunc(hypervisorVendors, func(name string) bool { return strings.HasPrefix(string(vendor), name) })
}

// devtype is DEVTYPE from the device's uevent, empty for plain Ethernet.
func devtype(dir string) string {
	b, err := os.ReadFile(filepath.Join(dir, "uevent"))
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(b)) {
		if v, ok := strings.CutPrefix(strings.TrimSpace(line), "DEVTYPE="); ok {
			return v
		}
	}
	return ""
}

// isOverlay tells tunnels from bridges and lo: Tailscale's and most VPNs' device
// is a tun, WireGuard's says so.
func isOverlay(root, device string) bool {
	dir := filepath.Join(root, "sys/class/net", device)
	return durable.Exists(dir, "tun_flags") || devtype(dir) == "wireguard"
}

// defaultRoute is the device of the default route with the lowest metric. It leaves out overlays, because their own
// packets need another route. Only IPv4 is looked at: a host with a mesh over IPv6 alone gets the note instead.
func defaultRoute(root string) (string, error) {
	proc, err := procfs.NewFS(filepath.Join(root, "proc"))
	if err != nil {
		return "", fmt.Errorf("probes: link: %w", err)
	}
	routes, err := proc.NetRoute()
	if err != nil {
		return "", fmt.Errorf("probes: link: %w", err)
	}
	const up = 1 // RTF_UP
	var best *procfs.NetRouteLine
	for i, r := range routes {
		isDefault := r.Destination == 0 && r.Mask == 0 && r.Flags&up != 0
		if !isDefault || isOverlay(root, r.Iface) {
			continue
		}
		if best == nil || r.Metric < best.Metric {
			best = &routes[i]
		}
	}
	if best == nil {
		return "", errors.New("probes: link: no default route")
	}
	return best.Iface, nil
}
