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

// answerTime is how long a neighbour may take to answer a question. It is asked probes times.
const (
	probeTimeout  = 150 * time.Millisecond
	probeAttempts = 2
)

// Others gives the MAC address of a machine that answers for one of the addresses, other than this
// host; nil if nobody does.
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

// neighbourClient are those of one interface, which are asked and told about one address.
type neighbourClient interface {
	// probe gives the first that answers and counts; nil if nobody does in time.
	probe(deadline time.Time, accept func(net.HardwareAddr) bool) (net.HardwareAddr, error)
	announce() error
	Close() error
}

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

type arpClient struct {
	*arp.Client
	address netip.Addr
}

// probe asks without a sender, as RFC 5227 has it, so that no neighbour learns anything from it.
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

// announce does it in both usual ways, since some neighbours know only one.
func (c arpClient) announce() error {
	return errors.Join(c.send(arp.OperationRequest, c.address), c.send(arp.OperationReply, c.address))
}

func (c arpClient) send(op arp.Operation, from netip.Addr) error {
	p, err := arp.NewPacket(op, c.HardwareAddr(), from, ethernet.Broadcast, c.address)
	if err != nil {
		return err
	}
	return c.WriteTo(p, ethernet.Broadcast)
}

type ndpClient struct {
	*ndp.Conn
	address netip.Addr
	mac     net.HardwareAddr
}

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

func (c ndpClient) announce() error {
	own := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: c.mac}}
	return c.WriteTo(&ndp.NeighborAdvertisement{Override: true, TargetAddress: c.address, Options: own}, nil, netip.IPv6LinkLocalAllNodes())
}
