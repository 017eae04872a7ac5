// Package nearby lists fleets on the local network, over mDNS (RFC 6762 and 6763).
//
// The authority of a fleet announces it, if its owner turned that on. A new host asks for such fleets when its owner
// types no address.
//
// The contract:
//
//   - An announcement is a hint. Anybody on the network can send any, so nothing is decided by it: the owner compares
//     the fleet's key, or has a code.
//   - A Fleet is all that is announced.
//   - What comes from the network is taken only in the forms that a host list has, so it is safe to show. Answers
//     are bounded in size and number.
package nearby

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/hashicorp/mdns"
	"github.com/miekg/dns"

	"suffrage/internal/base/identity"
)

// Fleet is one that is announced.
type Fleet struct {
	// Host is the name of its first host.
	Host string
	// Authority is where new hosts connect to.
	Authority netip.AddrPort
	// Fingerprint is that of its key.
	Fingerprint identity.Fingerprint
}

const (
	service = "_suffrage._tcp"
	domain  = "local."

	// The keys of the TXT record.
	hostKey        = "host="
	fingerprintKey = "fingerprint="
)

// records are the fleet in DNS.
func (f Fleet) records() (*mdns.MDNSService, error) {
	// Two fleets may have first hosts of the same name, so the key names the fleet. No other device has that name.
	name := "suffrage-" + hex.EncodeToString(f.Fingerprint[:8])
	return mdns.NewMDNSService(name, service, domain, name+"."+domain, int(f.Authority.Port()),
		[]net.IP{f.Authority.Addr().AsSlice()}, []string{hostKey + f.Host, fingerprintKey + f.Fingerprint.String()})
}

// errOther is an answer about something else.
var errOther = errors.New("nearby: no announcement of a fleet")

// parse reads an answer. An authority puts one fleet into each.
func parse(packet []byte) (f Fleet, err error) {
	var m dns.Msg
	if err := m.Unpack(packet); err != nil {
		return f, fmt.Errorf("nearby: %w", err)
	}
	if !m.Response {
		return f, errOther
	}
	var port uint16
	var address netip.Addr
	for _, r := range append(m.Answer, m.Extra...) {
		switch r := r.(type) {
		case *dns.SRV:
			if !strings.HasSuffix(r.Hdr.Name, "."+service+"."+domain) {
				return f, errOther
			}
			port = r.Port
		case *dns.A:
			address, _ = netip.AddrFromSlice(r.A.To4())
		case *dns.AAAA:
			address, _ = netip.AddrFromSlice(r.AAAA)
		case *dns.TXT:
			for _, t := range r.Txt {
				if host, ok := strings.CutPrefix(t, hostKey); ok {
					f.Host = host
				}
				if key, ok := strings.CutPrefix(t, fingerprintKey); ok {
					if f.Fingerprint, err = identity.ParseFingerprint(key); err != nil {
						return f, err
					}
				}
			}
		}
	}
	if port == 0 {
		return f, errOther
	}
	f.Authority = netip.AddrPortFrom(address, port)
	return f, identity.RosterHost{Name: f.Host, Address: address, Port: port, Fingerprint: f.Fingerprint}.Validate()
}
