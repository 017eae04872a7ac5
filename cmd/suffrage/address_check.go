package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/internal/address/link"
	"suffrage/internal/distro"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
)

// addressWarnings say why this host could not have the fleet's address, and which K3s servers could not serve
// it there.
func addressWarnings(ctx context.Context, s settings.Settings, roster *identity.Roster) (out []string) {
	on := link.Link{Addresses: s.Address.Addresses(), Interface: s.Address.Interface}
	if len(on.Addresses) == 0 {
		return nil
	}
	if err := on.Check(); err != nil {
		out = append(out, err.Error())
	}
	if !slices.Contains(s.Address.Serves, distro.APIServerPort) {
		return out
	}
	servers := map[string]string{}
	for _, h := range roster.Hosts() {
		servers[h.Name] = netip.AddrPortFrom(h.Address, distro.APIServerPort).String()
	}
	for _, p := range on.Addresses {
		if lack := unnamedBy(ctx, servers, p.Addr()); len(lack) > 0 {
			out = append(out, fmt.Sprintf("address: the certificate of K3s does not name %s on %s, so clients refuse it there. On each of these hosts write into %s/address.yaml, and restart K3s:\ntls-san+:\n  - %[1]s",
				p.Addr(), strings.Join(lack, ", "), s.K3s.ConfigDir))
		}
	}
	return out
}

// unnamedBy are the K3s servers whose certificate does not name an address. Servers that do not answer, and
// those of others, are left out.
func unnamedBy(ctx context.Context, servers map[string]string, a netip.Addr) (out []string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	for name, at := range servers {
		all.Go(func() {
			cert := certificateAt(ctx, at)
			if cert != nil && strings.HasPrefix(cert.Issuer.CommonName, "k3s-server-ca") && cert.VerifyHostname(a.String()) != nil {
				mu.Lock()
				defer mu.Unlock()
				out = append(out, name)
			}
		})
	}
	all.Wait()
	slices.Sort(out)
	return out
}

// certificateAt is what a server shows, nil if it does not answer. It is only read here.
func certificateAt(ctx context.Context, at string) *x509.Certificate {
	d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}
	conn, err := d.DialContext(ctx, "tcp", at)
	if err != nil {
		return nil
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
}
