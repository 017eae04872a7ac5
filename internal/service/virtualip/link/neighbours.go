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
	answerTime = 150 * time.Millisecond
	probes     = 2
)

// Others gives the MAC address of a machine that answers for one of the addresses, other than this
// host; nil if nobody does.
func (l Link) Others(ctx context.Context) (who net.HardwareAddr, err error) {
	if err := l.free(); err != nil {
		return nil, err
	}
	own, err := read(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("address: read the interfaces of this host: %w", err)
	}
	// With two interfaces in one network, Linux answers on both for an address of either.
	other := func(mac net.HardwareAddr) bool {
		return !slices.ContainsFunc(own, func(i netlink.Link) bool { return bytes.Equal(i.Attrs().HardwareAddr, mac) })
	}
	err = l.each(func(a netip.Addr, on netlink.Link) error {
		if who != nil {
			return nil
		}
		ask, err := neighboursOf(a, on)
		if err != nil {
			return err
		}
		defer ask.Close()
		for range probes {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if who, err = ask.who(time.Now().Add(answerTime), other); who != nil || err != nil {
				return err
			}
		}
		return nil
	})
	return who, err
}

// Announce tells the neighbours that the addresses are on this host.
func (l Link) Announce() error {
	return l.each(func(a netip.Addr, on netlink.Link) error {
		tell, err := neighboursOf(a, on)
		if err != nil {
			return err
		}
		return errors.Join(tell.announce(), tell.Close())
	})
}

// neighbours are those of one interface, which are asked and told about one address.
type neighbours interface {
	// who gives the first that answers and counts; nil if nobody does in time.
	who(deadline time.Time, counts func(net.HardwareAddr) bool) (net.HardwareAddr, error)
	announce() error
	Close() error
}

func neighboursOf(a netip.Addr, on netlink.Link) (neighbours, error) {
	at := on.Attrs()
	i := &net.Interface{Index: at.Index, Name: at.Name, MTU: at.MTU, HardwareAddr: at.HardwareAddr, Flags: at.Flags}
	if a.Is4() {
		c, err := arp.Dial(i)
		if err != nil {
			return nil, fmt.Errorf("speak ARP on %s: %w", at.Name, err)
		}
		return four{c, a}, nil
	}
	c, _, err := ndp.Listen(i, ndp.LinkLocal)
	if err != nil {
		return nil, fmt.Errorf("speak NDP on %s: %w", at.Name, err)
	}
	return six{c, a, at.HardwareAddr}, nil
}

type four struct {
	*arp.Client
	address netip.Addr
}

// who asks without a sender, as RFC 5227 has it, so that no neighbour learns anything from it.
func (f four) who(deadline time.Time, counts func(net.HardwareAddr) bool) (net.HardwareAddr, error) {
	if err := f.send(arp.OperationRequest, netip.IPv4Unspecified()); err != nil {
		return nil, err
	}
	if err := f.SetReadDeadline(deadline); err != nil {
		return nil, err
	}
	for {
		p, _, err := f.Read()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		if p.SenderIP == f.address && counts(p.SenderHardwareAddr) {
			return p.SenderHardwareAddr, nil
		}
	}
}

// announce does it in both usual ways, since some neighbours know only one.
func (f four) announce() error {
	return errors.Join(f.send(arp.OperationRequest, f.address), f.send(arp.OperationReply, f.address))
}

func (f four) send(op arp.Operation, from netip.Addr) error {
	p, err := arp.NewPacket(op, f.HardwareAddr(), from, ethernet.Broadcast, f.address)
	if err != nil {
		return err
	}
	return f.WriteTo(p, ethernet.Broadcast)
}

type six struct {
	*ndp.Conn
	address netip.Addr
	mac     net.HardwareAddr
}

func (s six) who(deadline time.Time, counts func(net.HardwareAddr) bool) (net.HardwareAddr, error) {
	group, err := ndp.SolicitedNodeMulticast(s.address)
	if err != nil {
		return nil, err
	}
	own := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: s.mac}}
	if err := s.WriteTo(&ndp.NeighborSolicitation{TargetAddress: s.address, Options: own}, nil, group); err != nil {
		return nil, err
	}
	if err := s.SetReadDeadline(deadline); err != nil {
		return nil, err
	}
	for {
		m, _, _, err := s.ReadFrom()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		said, ok := m.(*ndp.NeighborAdvertisement)
		if !ok || said.TargetAddress != s.address {
			continue
		}
		for _, o := range said.Options {
			if l, ok := o.(*ndp.LinkLayerAddress); ok && l.Direction == ndp.Target && counts(l.Addr) {
				return l.Addr, nil
			}
		}
	}
}

func (s six) announce() error {
	own := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: s.mac}}
	return s.WriteTo(&ndp.NeighborAdvertisement{Override: true, TargetAddress: s.address, Options: own}, nil, netip.IPv6LinkLocalAllNodes())
}
