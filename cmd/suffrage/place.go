package main

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"suffrage/internal/config"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
)

// place is an address of this host, and why it is the one.
type place struct {
	address netip.Addr
	why     string
}

// detectAddress finds the address at which other hosts reach this one. An overlay network's goes first, since it
// stays the same wherever the host is.
func detectAddress(s settings.Settings, given string) (place, error) {
	if given != "" {
		a, err := identity.ParseAddress(given)
		if err != nil {
			return place{}, config.Invalid(fmt.Errorf("--address: %w", err))
		}
		return place{a, "from --address"}, rejectVirtualIP(s, a)
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		return place{}, err
	}
	var found []network
	for _, i := range interfaces {
		n := network{name: i.Name, up: i.Flags&net.FlagUp != 0}
		kind, _ := os.ReadFile(filepath.Join("/sys/class/net", i.Name, "uevent"))
		n.wireguard = bytes.Contains(kind, []byte("DEVTYPE=wireguard"))
		addresses, err := i.Addrs()
		if err != nil {
			continue // it went away meanwhile
		}
		var all []netip.Prefix
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				all = append(all, p)
			}
		}
		n.addresses = fixedAddresses(s, all)
		found = append(found, n)
	}
	routes, _ := os.ReadFile("/proc/net/route") // without IPv4 there is none
	return choose(found, defaultInterface(string(routes)))
}

// fixedAddresses leaves out the addresses of an interface that may move to another host: the fleet's, and those that programs
// like kube-vip and keepalived add. Theirs have no network (/32), beside one that has. IPv6 hosts may get their own
// address like that from DHCP.
func fixedAddresses(s settings.Settings, all []netip.Prefix) (out []netip.Addr) {
	inNetwork := slices.ContainsFunc(all, func(p netip.Prefix) bool { return p.Addr().Is4() && !p.IsSingleIP() && usable(p.Addr()) })
	for _, p := range all {
		if a := p.Addr(); rejectVirtualIP(s, a) == nil && !(inNetwork && a.Is4() && p.IsSingleIP()) {
			out = append(out, a)
		}
	}
	return out
}

// rejectVirtualIP refuses the fleet's address as that of one host.
func rejectVirtualIP(s settings.Settings, a netip.Addr) error {
	if slices.ContainsFunc(s.Address.Addresses(), func(p netip.Prefix) bool { return p.Addr() == a }) {
		return config.Invalid(fmt.Errorf("%s is the fleet's address (address.ip in the settings), which moves between hosts: choose this host's own with --address", a))
	}
	return nil
}

// usable reports whether other hosts can reach an address.
func usable(a netip.Addr) bool { return a.IsGlobalUnicast() && !a.IsLinkLocalUnicast() }

// defaultInterface finds the interface of the default route with the lowest metric in /proc/net/route.
func defaultInterface(routes string) (name string) {
	best := 0
	for line := range strings.Lines(routes) {
		f := strings.Fields(line)
		if len(f) < 8 || f[1] != "00000000" || f[7] != "00000000" {
			continue
		}
		metric, err := strconv.Atoi(f[6])
		if err == nil && (name == "" || metric < best) {
			name, best = f[0], metric
		}
	}
	return name
}

// network is an interface of this host.
type network struct {
	name      string
	up        bool
	wireguard bool
	addresses []netip.Addr
}

// choose picks an address: Tailscale's, WireGuard's, that of the default route, or the only one.
func choose(all []network, route string) (place, error) {
	first := func(is func(network) bool) (string, netip.Addr) {
		for _, four := range []bool{true, false} {
			for _, n := range all {
				for _, a := range n.addresses {
					if n.up && is(n) && usable(a) && a.Is4() == four {
						return n.name, a
					}
				}
			}
		}
		return "", netip.Addr{}
	}
	if name, a := first(func(n network) bool { return strings.HasPrefix(n.name, "tailscale") }); a.IsValid() {
		return place{a, "Tailscale's, on " + name}, nil
	}
	if name, a := first(func(n network) bool { return n.wireguard || strings.HasPrefix(n.name, "wg") }); a.IsValid() {
		return place{a, "WireGuard's, on " + name}, nil
	}
	if name, a := first(func(n network) bool { return n.name == route }); a.IsValid() {
		return place{a, "the one of the default route, on " + name}, nil
	}
	var rest []netip.Addr
	for _, n := range all {
		for _, a := range n.addresses {
			if n.up && usable(a) {
				rest = append(rest, a)
			}
		}
	}
	switch len(rest) {
	case 0:
		return place{}, errors.New("this host has no address that other hosts can reach: connect it, or choose one with --address")
	case 1:
		return place{rest[0], "its only address"}, nil
	}
	return place{}, config.Invalid(fmt.Errorf("this host has several addresses and no default route: choose one with --address: %v", rest))
}
