package machine

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
)

// K3sAddress returns the address that K3s uses for this host, and where that is written. The address is invalid if it
// is unknown, or if it is none of this host's fixed ones.
//
// Nothing on an interface tells keepalived's address from the host's own, and either may come first. K3s knows.
func K3sAddress(ctx context.Context, s settings.Settings) AddressChoice {
	var given k3sconfig.Settings
	if all, err := NewStandby(s, nil).InstalledK3s(ctx); err == nil && len(all) > 0 { // standby check reports the error
		given = all[0]
	}
	return chooseK3sAddress(s, given, readNetworks(), func() string {
		server, err := s.Kubernetes.Server()
		if err != nil {
			return ""
		}
		ctx, cancel := s.WithHostTimeout(ctx)
		defer cancel()
		ip, _ := apiserver.NodeIP(ctx, server, s.Host) // without an answer the address stays unknown
		return ip
	})
}

// chooseK3sAddress follows K3s's order: node-ip, then flannel-iface (pkg/cli/agent). Without them K3s chose an address at
// its start, and its Node has it. A VPN's address replaces both settings.
func chooseK3sAddress(s settings.Settings, given k3sconfig.Settings, all networks, readNodeIP func() string) AddressChoice {
	var fixed []netip.Addr
	for _, prefixes := range all {
		fixed = append(fixed, fixedAddresses(s, prefixes)...)
	}
	ip, why := "", "its Node's"
	switch name := given.Last("flannel-iface").Value; {
	case given.UsesVPN():
		ip = readNodeIP()
	case len(given["node-ip"]) > 0:
		ip, _, _ = strings.Cut(given["node-ip"][0].Value, ",")
		why = "its node-ip"
	default:
		own := slices.DeleteFunc(fixedAddresses(s, all[name]), func(a netip.Addr) bool { return !a.Is4() || !isRoutable(a) })
		if len(own) == 1 {
			return AddressChoice{own[0], "that of its flannel-iface"}
		}
		ip = readNodeIP()
	}
	if a, err := netip.ParseAddr(strings.TrimSpace(ip)); err == nil && slices.Contains(fixed, a) {
		return AddressChoice{a, why}
	}
	return AddressChoice{}
}

// networks are this host's addresses by interface.
type networks map[string][]netip.Prefix

// readNetworks leaves out the interfaces that are down, such as that of kube-proxy with the addresses of all Services.
func readNetworks() networks {
	all := networks{}
	interfaces, _ := net.Interfaces() // then no address is known
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			all[i.Name] = prefixesOf(i)
		}
	}
	return all
}

// prefixesOf returns the addresses of an interface, or none if it has gone.
func prefixesOf(i net.Interface) (all []netip.Prefix) {
	addresses, _ := i.Addrs()
	for _, a := range addresses {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			all = append(all, p)
		}
	}
	return all
}

// AddressesBeside returns this host's other addresses of the same family on the interface or in the subnet of one. A host
// that reaches one of them is likely to reach the others.
func AddressesBeside(a netip.Addr) []netip.Addr { return readNetworks().beside(a) }

func (n networks) beside(a netip.Addr) (others []netip.Addr) {
	for _, prefixes := range n {
		hasIt := slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Addr() == a })
		for _, p := range prefixes {
			if other := p.Addr(); other != a && other.Is4() == a.Is4() && isRoutable(other) && (hasIt || p.Contains(a)) {
				others = append(others, other)
			}
		}
	}
	return others
}
