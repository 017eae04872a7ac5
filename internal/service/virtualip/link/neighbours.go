package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"
)

// probeTimeout is how long a neighbour may take to answer one probe. Others sends probeAttempts of them.
const (
	probeTimeout  = 150 * time.Millisecond
	probeAttempts = 2
)

// Others probes the network, and returns the MAC address of another machine that answers for one of the
// addresses. It returns nil if none does.
func (l Link) Others(ctx context.Context) (who net.HardwareAddr, err error) {
	if err := l.checkNotConfigured(); err != nil {
		return nil, err
	}
	own, err := listWithRetries(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("address: read the interfaces of this host: %w", err)
	}
	// With two interfaces in one network, Linux answers on both for an address of either.
	other := func(mac net.HardwareAddr) bool {
		return !slices.ContainsFunc(own, func(i netlink.Link) bool { return bytes.Equal(i.Attrs().HardwareAddr, mac) })
	}
	err = l.forEachAddress(func(a netip.Addr, iface netlink.Link) error {
		if who != nil {
			return nil
		}
		client, err := openNeighbourClient(a, iface)
		if err != nil {
			return err
		}
		defer client.Close()
		for range probeAttempts {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if who, err = client.probe(time.Now().Add(probeTimeout), other); who != nil || err != nil {
				return err
			}
		}
		return nil
	})
	return who, err
}

// Announce tells the neighbours that the addresses are on this host.
func (l Link) Announce() error {
	return l.forEachAddress(func(a netip.Addr, iface netlink.Link) error {
		client, err := openNeighbourClient(a, iface)
		if err != nil {
			return err
		}
		return errors.Join(client.announce(), client.Close())
	})
}

// neighbourClient probes for one address and announces it, on one interface. IPv4 uses ARP, and IPv6 uses
// NDP.
type neighbourClient interface {
	// probe asks who has the address, and returns the first MAC address in an answer that accept allows. It
	// returns nil if there is none by the deadline.
	probe(deadline time.Time, accept func(net.HardwareAddr) bool) (net.HardwareAddr, error)
	// announce tells all neighbours that the address is at this interface.
	announce() error
	Close() error
}

// openNeighbourClient opens an ARP socket for an IPv4 address, or an NDP socket for an IPv6 address. The
// caller closes it.
func openNeighbourClient(a netip.Addr, iface netlink.Link) (neighbourClient, error) {
	at := iface.Attrs()
	i := &net.Interface{Index: at.Index, Name: at.Name, MTU: at.MTU, HardwareAddr: at.HardwareAddr, Flags: at.Flags}
	if a.Is4() {
		c, err := arp.Dial(i)
		if err != nil {
			return nil, fmt.Errorf("speak ARP on %s: %w", at.Name, err)
		}
		return arpClient{c, a}, nil
	}
	c, _, err := ndp.Listen(i, ndp.LinkLocal)
	if err != nil {
		return nil, fmt.Errorf("speak NDP on %s: %w", at.Name, err)
	}
	return ndpClient{c, a, at.HardwareAddr}, nil
}

// arpClient is the neighbourClient for IPv4.
type arpClient struct {
	*arp.Client
	address netip.Addr
}

// probe sends an ARP probe and waits for an answer. As in RFC 5227, the probe has no sender address, so it
// changes no neighbour's cache.
func (c arpClient) probe(deadline time.Time, accept func(net.HardwareAddr) bool) (net.HardwareAddr, error) {
	if err := c.send(arp.OperationRequest, netip.IPv4Unspecified()); err != nil {
		return nil, err
	}
	if err := c.SetReadDeadline(deadline); err != nil {
		return nil, err
	}
	for {
		p, _, err := c.Read()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		if p.SenderIP == c.address && accept(p.SenderHardwareAddr) {
			return p.SenderHardwareAddr, nil
		}
	}
}

// announce sends a gratuitous ARP request and a gratuitous ARP reply, because some neighbours understand
// only one of them.
func (c arpClient) announce() error {
	return errors.Join(c.send(arp.OperationRequest, c.address), c.send(arp.OperationReply, c.address))
}

// send broadcasts one ARP packet about the address, with from as its sender address.
func (c arpClient) send(op arp.Operation, from netip.Addr) error {
	p, err := arp.NewPacket(op, c.HardwareAddr(), from, ethernet.Broadcast, c.address)
	if err != nil {
		return err
	}
	return c.WriteTo(p, ethernet.Broadcast)
}

// ndpClient is the neighbourClient for IPv6.
type ndpClient struct {
	*ndp.Conn
	address netip.Addr
	mac     net.HardwareAddr
}

// probe sends a neighbour solicitation for the address, and waits for an advertisement.
func (c ndpClient) probe(deadline time.Time, accept func(net.HardwareAddr) bool) (net.HardwareAddr, error) {
	group, err := ndp.SolicitedNodeMulticast(c.address)
	if err != nil {
		return nil, err
	}
	own := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: c.mac}}
	if err := c.WriteTo(&ndp.NeighborSolicitation{TargetAddress: c.address, Options: own}, nil, group); err != nil {
		return nil, err
	}
	if err := c.SetReadDeadline(deadline); err != nil {
		return nil, err
	}
	for {
		m, _, _, err := c.ReadFrom()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		advert, ok := m.(*ndp.NeighborAdvertisement)
		if !ok || advert.TargetAddress != c.address {
			continue
		}
		for _, o := range advert.Options {
			if l, ok := o.(*ndp.LinkLayerAddress); ok && l.Direction == ndp.Target && accept(l.Addr) {
				return l.Addr, nil
			}
		}
	}
}

// announce sends an unsolicited neighbour advertisement to all nodes, which overrides their caches.
func (c ndpClient) announce() error {
	own := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: c.mac}}
	advert := &ndp.NeighborAdvertisement{Override: true, TargetAddress: c.address, Options: own}
	return c.WriteTo(advert, nil, netip.IPv6LinkLocalAllNodes())
}
