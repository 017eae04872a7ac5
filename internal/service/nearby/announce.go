package nearby

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"

	"github.com/hashicorp/mdns"
	"github.com/miekg/dns"
)

// Announce answers those who look for fleets, until the context ends. It asks for the fleet each time, since its
// key can change.
func Announce(ctx context.Context, fleet func() Fleet) error {
	all, err := networks()
	if err != nil {
		return err
	}
	for _, i := range all {
		// Its log would let strangers fill the journal.
		s, err := mdns.NewServer(&mdns.Config{Zone: zone(fleet), Iface: &i, Logger: log.New(io.Discard, "", 0)})
		if err != nil {
			return fmt.Errorf("nearby: answer on %s: %w", i.Name, err)
		}
		defer s.Shutdown()
	}
	<-ctx.Done()
	return nil
}

// zone gives the server the records of a fleet.
type zone func() Fleet

// Records implements mdns.Zone.
func (z zone) Records(q dns.Question) []dns.RR {
	r, err := z().records()
	if err != nil {
		return nil // it is no fleet that a host could join
	}
	return r.Records(q)
}

// errNoNetwork: nobody could hear this host.
var errNoNetwork = errors.New("nearby: this host is on no local network with IPv4")

// networks are the interfaces to local networks that have an IPv4 address. An overlay network such as Tailscale's
// or WireGuard's carries no multicast.
func networks() (out []net.Interface, err error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("nearby: %w", err)
	}
	for _, i := range all {
		if i.Flags&(net.FlagUp|net.FlagMulticast|net.FlagLoopback|net.FlagPointToPoint) != net.FlagUp|net.FlagMulticast {
			continue
		}
		addresses, _ := i.Addrs() // it may have gone meanwhile
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Unmap().Is4() {
				out = append(out, i)
				break
			}
		}
	}
	if len(out) == 0 {
		return nil, errNoNetwork
	}
	return out, nil
}
