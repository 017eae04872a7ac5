package admission

import (
	"context"
	"net/http"
	"net/netip"
	"slices"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
)

// Move answers POST /v1/move: a host of the list has another address now. Its key proves which host it is. It gets the
// new list and a certificate for that address.
func (s *Server) Move(w http.ResponseWriter, req *http.Request) {
	s.serveHostRequest(w, req, func(ctx context.Context, r Request, h identity.RosterHost) (*Answer, error) {
		from, _ := netip.ParseAddrPort(req.RemoteAddr)
		// Only a host that connects from an address may take it from another host.
		return s.handleMove(ctx, r, h, req.Header.Get(tradeHeader) != "" && from.Addr().Unmap() == h.Address)
	})
}

// tradeHeader carries Newcomer.Trade. The CA refuses a Request with a field that it does not know.
const tradeHeader = "Suffrage-Trade"

// handleMove gives a listed host its new address, even without etcd. It returns the new list, and a
// certificate for that address. With trade, the host may take the address of another host whose agent does
// not answer there, except that of the CA's host.
func (s *Server) handleMove(ctx context.Context, r Request, h identity.RosterHost, trade bool) (*Answer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// After a change of subnet etcd has no quorum until its voters have moved.
	err := s.editAndSignWith(ctx, evenWithoutEtcd, func(l *identity.List) (bool, error) {
		hasLeft := func(holder string) bool {
			return trade && holder != l.Signer().Name && !s.agentAnswers(ctx, holder)
		}
		return setHostAddress(l, h, hasLeft)
	})
	if err != nil {
		return nil, err
	}
	certificate, err := s.authority.Sign([]byte(r.Certificate), s.list.Roster(), s.validity)
	if err != nil {
		return nil, err
	}
	s.log.Info("a host has moved", "subject", h.Name, "address", h.Address)
	return &Answer{List: string(s.list.Text()), Authority: string(s.ca), Certificate: string(certificate)}, nil
}

// agentAnswers reports whether a host answers with its key at its listed address.
func (s *Server) agentAnswers(ctx context.Context, host string) bool {
	ctx, cancel := rtt.WithTimeout(ctx, agentTimeout, rtt.Connect+rtt.Request)
	defer cancel()
	_, err := s.agents.List(ctx, host, s.list.Number)
	return err == nil
}

// setHostAddress changes the address of a listed host, and that of the CA if it runs there. It finds the
// host by its key and name, so a stranger learns nothing.
//
// If another host is listed at the new address, hasLeft must confirm that it is gone from there. That host
// then gets the old address as a placeholder until it moves too, because each host in a list needs its own
// address.
func setHostAddress(l *identity.List, h identity.RosterHost, hasLeft func(holder string) bool) (changed bool, err error) {
	i := slices.IndexFunc(l.Hosts, func(o identity.RosterHost) bool { return o.Fingerprint == h.Fingerprint && o.Name == h.Name })
	if i < 0 {
		return false, newRefused(NotListed, "the authority's list of hosts does not have this host with this name and key")
	}
	was := l.Hosts[i]
	if was.Address == h.Address {
		return false, nil
	}
	holder := slices.IndexFunc(l.Hosts, func(o identity.RosterHost) bool { return o.Address == h.Address })
	if holder >= 0 && !hasLeft(l.Hosts[holder].Name) {
		return false, newRefused(Taken, "the address %s belongs to host %s: if that one has moved too, run the same command there first",
			h.Address, l.Hosts[holder].Name)
	}
	l.Hosts = slices.Clone(l.Hosts)
	if holder >= 0 {
		l.Hosts[holder].Address = was.Address
		dropRevocable(l, l.Hosts[holder].Fingerprint)
	}
	l.Hosts[i].Address = h.Address
	dropRevocable(l, h.Fingerprint) // its certificates name several addresses now
	requireNewCAIfAddressRevoked(l, h.Address)
	if l.Authority.Addr() == was.Address {
		l.Authority = netip.AddrPortFrom(h.Address, l.Authority.Port())
	}
	return true, nil
}

// Move tells the CA this host's new address, which is in n.Host.
func (n Newcomer) Move(ctx context.Context, fleet identity.Source) (*Answer, error) {
	return n.sendRequest(ctx, "/v1/move", "", fleet.Signs)
}

// Fetch gets the list and ca.crt from the CA with this fingerprint, which this host does not trust yet.
// n.Host must be the host as it is listed, so that nothing moves.
func (n Newcomer) Fetch(ctx context.Context, ca identity.Fingerprint) (*Answer, error) {
	return n.sendRequest(ctx, "/v1/move", "", func(got identity.Fingerprint) bool { return got == ca })
}

// MoveAuthority is Move for the CA's own host. The CA cannot run while its address is gone, so this signs
// the new list and the certificate directly with the key in dir. It starts from newest if that is newer
// than the CA's list. trade is as in Newcomer.
func MoveAuthority(dir string, key *identity.Key, h identity.RosterHost, newest *identity.List, trade bool) (*Answer, error) {
	authority, err := identity.LoadAuthority(dir)
	if err != nil {
		return nil, err
	}
	list, err := ListIn(dir).LoadList()
	if err != nil {
		return nil, err
	}
	if newest != nil && newest.Number > list.Number {
		list = newest
	}
	next := *list
	if changed, err := setHostAddress(&next, h, func(string) bool { return trade }); err != nil {
		return nil, err
	} else if changed {
		next.Number++
		if list, err = authority.SignList(next); err != nil {
			return nil, err
		}
		if err := ListIn(dir).Write(list); err != nil {
			return nil, err
		}
	}
	request, err := identity.Request(key, h.Name, h.Address)
	if err != nil {
		return nil, err
	}
	certificate, err := authority.Sign(request, list.Roster(), 0)
	return &Answer{List: string(list.Text()), Certificate: string(certificate)}, err
}
