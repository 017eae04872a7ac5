// Package link puts the virtual IP on an interface of this host, with a lifetime that the kernel
// enforces. It probes for the address and announces it with ARP and NDP.
//
// The address is a /32 or /128. So the kernel never chooses it as the source of a connection to
// another host, and adds no route. In settings it has the prefix of its network, such as
// 192.168.50.10/24. That only finds the interface.
package link

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Link is the virtual IP on this host's network: its addresses, and the interface that they go on.
type Link struct {
	// Addresses have the prefix of their network.
	Addresses []netip.Prefix
	// Interface is a name. If it is empty, the prefixes find the interfaces.
	Interface string
}

// Set gives the addresses a lifetime in whole seconds, and adds those that are missing.
func (l Link) Set(lifetime time.Duration) error {
	return l.forEachAddress(func(a netip.Addr, on netlink.Link) error {
		own := singleHostAddress(a)
		own.ValidLft = int(lifetime / time.Second)
		// PreferedLft is 0, so IPv6 never chooses it as a source. The kernel's duplicate address detection
		// would cost a second or two, and Others has done that job.
		own.Flags = unix.IFA_F_NODAD
		if err := netlink.AddrReplace(on, own); err != nil {
			return fmt.Errorf("add %s to %s: %w", a, on.Attrs().Name, err)
		}
		return nil
	})
}

// Remove takes the addresses that Set added from every interface.
func (l Link) Remove() error {
	set, _, err := l.findVirtualAddresses()
	if err != nil {
		return err
	}
	for _, a := range set {
		if err := netlink.AddrDel(nil, &a); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
			return fmt.Errorf("address: remove %s: %w", a.IP, err)
		}
	}
	return nil
}

// listWithRetries calls list, which dumps a table of the kernel, and retries if the dump was interrupted.
// The kernel interrupts it if the table changes meanwhile, which happens often where containers start and
// stop.
func listWithRetries[T any](list func() ([]T, error)) (all []T, err error) {
	for range 20 {
		if all, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return all, err
}

// listHostAddresses returns all IP addresses of all interfaces of this host.
func listHostAddresses() ([]netlink.Addr, error) {
	all, err := listWithRetries(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("address: read the addresses of this host: %w", err)
	}
	return all, nil
}

// findVirtualAddresses returns those of l.Addresses that this host has now. set are the ones that Set
// added. others come from the host's own network settings or from DHCP.
func (l Link) findVirtualAddresses() (set, others []netlink.Addr, err error) {
	all, err := listHostAddresses()
	if err != nil {
		return nil, nil, err
	}
	for _, a := range all {
		switch {
		case !l.isVirtual(ipOf(a)):
		case addedBySet(a):
			set = append(set, a)
		default:
			others = append(others, a)
		}
	}
	return set, others, nil
}

// ipOf returns the IP of an interface's address, with IPv4 in its short form.
func ipOf(a netlink.Addr) netip.Addr {
	ip, _ := netip.AddrFromSlice(a.IP)
	return ip.Unmap()
}

// isVirtual reports whether ip is one of l.Addresses.
func (l Link) isVirtual(ip netip.Addr) bool {
	return slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr() == ip })
}

// addedBySet reports whether an address looks like one that Set added. An address from DHCP has a lifetime
// too, and in some networks the prefix /32 or /128. But only Set's is always deprecated, and in IPv6 has
// the flag NODAD.
func addedBySet(a netlink.Addr) bool {
	flags := unix.IFA_F_DEPRECATED
	if ipOf(a).Is6() {
		flags |= unix.IFA_F_NODAD
	}
	length, bits := a.Mask.Size()
	return length == bits && a.Flags&flags == flags && a.Flags&unix.IFA_F_PERMANENT == 0
}

// checkNotConfigured returns an error if this host has one of the addresses from its own network settings
// or from DHCP.
func (l Link) checkNotConfigured() error {
	_, others, err := l.findVirtualAddresses()
	if err == nil && len(others) > 0 {
		err = fmt.Errorf("address: this host has %s from its own network settings or from DHCP: remove it there, since only one host of the fleet may have it", others[0].IPNet)
	}
	return err
}

// singleHostAddress returns a as a /32 or /128 for netlink, without a lifetime.
func singleHostAddress(a netip.Addr) *netlink.Addr {
	return &netlink.Addr{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())}}
}

// forEachAddress calls do with each address and the interface for it. It stops at the first error.
func (l Link) forEachAddress(do func(netip.Addr, netlink.Link) error) error {
	for _, p := range l.Addresses {
		on, err := l.findInterface(p)
		if err == nil {
			err = do(p.Addr(), on)
		}
		if err != nil {
			return fmt.Errorf("address: %w", err)
		}
	}
	return nil
}

// Check returns why this host cannot have the addresses now, or nil if it can. Each needs an interface with
// a connection, and none may be configured on the host otherwise.
func (l Link) Check() error {
	if err := l.checkNotConfigured(); err != nil {
		return err
	}
	return l.forEachAddress(func(a netip.Addr, on netlink.Link) error {
		if on.Attrs().Flags&net.FlagRunning == 0 {
			return fmt.Errorf("%s is on %s, which has no connection: check its cable or its Wi-Fi", a, on.Attrs().Name)
		}
		return nil
	})
}

// useEndpointAdvice says what to do on a network in which an address cannot move between hosts.
const useEndpointAdvice = "Use the endpoint on each host instead: docs/6-other/endpoint.md"

// findInterface returns the interface for an address: the one that l.Interface names, or else one in the
// address's network. It fails if that interface has no ARP and NDP.
func (l Link) findInterface(p netip.Prefix) (netlink.Link, error) {
	var on netlink.Link
	var err error
	if l.Interface != "" {
		if on, err = netlink.LinkByName(l.Interface); err != nil {
			return nil, fmt.Errorf("interface %s: %w", l.Interface, err)
		}
	} else if on, err = l.findInterfaceInNetwork(p); err != nil {
		return nil, err
	}
	if !hasNeighbours(on) {
		return nil, fmt.Errorf("%s is no Ethernet or Wi-Fi interface, so %s cannot move to this host. %s", on.Attrs().Name, p.Addr(), useEndpointAdvice)
	}
	return on, nil
}

// hasNeighbours reports whether an interface speaks ARP and NDP.
func hasNeighbours(on netlink.Link) bool {
	a := on.Attrs()
	return a.Flags&net.FlagBroadcast != 0 && a.RawFlags&unix.IFF_NOARP == 0 && len(a.HardwareAddr) > 0
}

// findInterfaceInNetwork chooses among the interfaces that have an address in the network of p. The one
// that has p now keeps it. Otherwise it prefers one that is up and speaks ARP: kube-proxy, for example,
// puts the addresses of load balancers on kube-ipvs0, which does neither. It fails unless exactly one is
// left.
func (l Link) findInterfaceInNetwork(p netip.Prefix) (netlink.Link, error) {
	all, err := listHostAddresses()
	if err != nil {
		return nil, err
	}
	var inNetwork []int // indexes of interfaces
	for _, a := range all {
		if ip := ipOf(a); p.Contains(ip) && !l.isVirtual(ip) && !slices.Contains(inNetwork, a.LinkIndex) {
			inNetwork = append(inNetwork, a.LinkIndex)
		}
	}
	for _, a := range all {
		if ipOf(a) == p.Addr() && addedBySet(a) && slices.Contains(inNetwork, a.LinkIndex) {
			return netlink.LinkByIndex(a.LinkIndex)
		}
	}
	var links, usable []netlink.Link
	for _, i := range inNetwork {
		link, err := netlink.LinkByIndex(i)
		if err != nil {
			return nil, err
		}
		links = append(links, link)
		if link.Attrs().Flags&net.FlagUp != 0 && hasNeighbours(link) {
			usable = append(usable, link)
		}
	}
	if len(usable) > 0 {
		links = usable
	}
	switch len(links) {
	case 0:
		return nil, fmt.Errorf("this host has no address in %s, the network of %s: check its cable or its Wi-Fi. If it belongs to another network, the address cannot move to it. %s", p.Masked(), p.Addr(), useEndpointAdvice)
	case 1:
		return links[0], nil
	}
	var names []string
	for _, link := range links {
		names = append(names, link.Attrs().Name)
	}
	return nil, fmt.Errorf("%s have addresses in %s, the network of %s: name one in address.interface", strings.Join(names, " and "), p.Masked(), p.Addr())
}
