package machine

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/procfs"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
)

// DetectAddress finds the address at which other hosts reach this one. An overlay network's goes first, since it
// stays the same wherever the host is.
func DetectAddress(s settings.Settings, given string) (AddressChoice, error) {
	if given != "" {
		a, err := identity.ParseAddress(given)
		if err != nil {
			return AddressChoice{}, config.Invalid(fmt.Errorf("--address: %w", err))
		}
		return AddressChoice{a, "from --address"}, RejectVirtualIP(s, a)
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		return AddressChoice{}, err
	}
	var found []netInterface
	for _, i := range interfaces {
		n := netInterface{name: i.Name, up: i.Flags&net.FlagUp != 0}
		kind, _ := os.ReadFile(filepath.Join("/sys/class/net", i.Name, "uevent"))
		n.wireguard = bytes.Contains(kind, []byte("DEVTYPE=wireguard"))
		n.addresses = fixedAddresses(s, prefixesOf(i))
		found = append(found, n)
	}
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return AddressChoice{}, err
	}
	routes, _ := proc.NetRoute() // without IPv4 there is none
	return pickAddress(found, defaultInterface(routes))
}

// fixedAddresses leaves out the addresses of an interface that may move to another host: the virtual IP, and those of
// programs like kube-vip and keepalived. These programs add a /32 beside an address with a network. The rule is only
// for IPv4, because DHCP may give an IPv6 host its own address as a /128.
func fixedAddresses(s settings.Settings, all []netip.Prefix) (out []netip.Addr) {
	inNetwork := slices.ContainsFunc(all, func(p netip.Prefix) bool { return p.Addr().Is4() && !p.IsSingleIP() && isRoutable(p.Addr()) })
	for _, p := range all {
		if a := p.Addr(); RejectVirtualIP(s, a) == nil && !(inNetwork && a.Is4() && p.IsSingleIP()) {
			out = append(out, a)
		}
	}
	return out
}

// RejectVirtualIP returns an error if the address is the virtual IP, which cannot be one host's own.
func RejectVirtualIP(s settings.Settings, a netip.Addr) error {
	if slices.ContainsFunc(s.Address.Addresses(), func(p netip.Prefix) bool { return p.Addr() == a }) {
		return config.Invalid(fmt.Errorf("%s is the virtual IP (address.ip in the settings), which moves between hosts: choose this host's own with --address", a))
	}
	return nil
}

// defaultInterface returns the interface of the default route with the lowest metric.
func defaultInterface(routes []procfs.NetRouteLine) (name string) {
	var best uint32
	for _, r := range routes {
		if r.Destination == 0 && r.Mask == 0 && (name == "" || r.Metric < best) {
			name, best = r.Iface, r.Metric
		}
	}
	return name
}

// AddressChoice is an address of this host, and the reason why it was chosen.
type AddressChoice struct {
	Address netip.Addr
	Why     string
}

// netInterface is an interface of this host.
type netInterface struct {
	name      string
	up        bool
	wireguard bool
	addresses []netip.Addr
}

// pickAddress picks an address: Tailscale's, WireGuard's, that of the default route, or the only one.
func pickAddress(all []netInterface, route string) (AddressChoice, error) {
	first := func(is func(netInterface) bool) (string, netip.Addr) {
		for _, four := range []bool{true, false} {
			for _, n := range all {
				for _, a := range n.addresses {
					if n.up && is(n) && isRoutable(a) && a.Is4() == four {
						return n.name, a
					}
				}
			}
		}
		return "", netip.Addr{}
	}
	if name, a := first(func(n netInterface) bool { return strings.HasPrefix(n.name, "tailscale") }); a.IsValid() {
		return AddressChoice{a, "Tailscale's, on " + name}, nil
	}
	if name, a := first(func(n netInterface) bool { return n.wireguard || strings.HasPrefix(n.name, "wg") }); a.IsValid() {
		return AddressChoice{a, "WireGuard's, on " + name}, nil
	}
	if name, a := first(func(n netInterface) bool { return n.name == route }); a.IsValid() {
		return AddressChoice{a, "the one of the default route, on " + name}, nil
	}
	var rest []netip.Addr
	for _, n := range all {
		for _, a := range n.addresses {
			if n.up && isRoutable(a) {
				rest = append(rest, a)
			}
		}
	}
	switch len(rest) {
	case 0:
		return AddressChoice{}, errors.New("this host has no address that other hosts can reach: connect it, or choose one with --address")
	case 1:
		return AddressChoice{rest[0], "its only address"}, nil
	}
	return AddressChoice{}, config.Invalid(fmt.Errorf("this host has several addresses and no default route: choose one with --address: %v", rest))
}

// isRoutable reports whether other hosts can reach an address.
func isRoutable(a netip.Addr) bool { return a.IsGlobalUnicast() && !a.IsLinkLocalUnicast() }
