package admission

import (
	"net/netip"
	"slices"

	"suffrage/internal/base/identity"
)

// maxRevoked bounds identity.List.Revoked. One more removal needs a new CA, which empties it.
const maxRevoked = 100

// noteNewHost updates the list's revocations for a host that joins. It ends a revocation of its key, and
// marks the host as revocable if all its certificates are known. Call it before the key is taken out of
// Removed.
func noteNewHost(l *identity.List, h identity.RosterHost) {
	hasKey := func(r identity.Revoked) bool { return r.Key == h.Fingerprint }
	// A key that returns may have certificates of an older version, or for another address.
	known := !slices.Contains(l.Removed, h.Fingerprint) ||
		slices.ContainsFunc(l.Revoked, func(r identity.Revoked) bool { return hasKey(r) && r.Address == h.Address })
	l.Revoked = slices.DeleteFunc(slices.Clone(l.Revoked), hasKey)
	requireNewCAIfAddressRevoked(l, h.Address)
	// A fleet without Copies may have the Kubernetes rules of an older version, whose tokens belong to no host.
	if known && l.Copies != nil {
		l.Revocable = append(slices.Clone(l.Revocable), h.Fingerprint)
	}
}

// requireNewCAIfAddressRevoked notes in the host list that the CA has to be replaced, if a host gets the address of a revoked
// host. Nobody checks the revocation list when connecting to a server, so the old certificate could pose as the new host
// (internal/notes/etcd.md#revoked-certificates).
func requireNewCAIfAddressRevoked(l *identity.List, address netip.Addr) {
	for _, r := range l.Revoked {
		if r.Address == address {
			requireNewCA(l, r.Retiring)
		}
	}
}

// requireNewCA records a reason to replace the CA that no revocation can settle. Retiring knows hosts only
// by name, so it drops the revocations of all hosts of that name.
func requireNewCA(l *identity.List, reason identity.Retiring) {
	markRetiring(l, reason.CA, reason.Host)
	l.Revoked = slices.DeleteFunc(slices.Clone(l.Revoked), func(r identity.Revoked) bool { return r.Retiring == reason })
}

// dropRevocable notes that a revocation cannot shut out the host with this key. Its removal will need a new
// CA.
func dropRevocable(l *identity.List, key identity.Fingerprint) {
	l.Revocable = slices.DeleteFunc(slices.Clone(l.Revocable), func(k identity.Fingerprint) bool { return k == key })
}

// noteRemovedHost records that a host's removal needs a new CA. If the host is revocable, it also lists it
// as revoked, so that reconcileRevocations can lift that need.
func (s *Server) noteRemovedHost(l *identity.List, h identity.RosterHost) {
	reason := identity.Retiring{CA: s.authority.Key().Fingerprint(), Host: h.Name}
	revocable := slices.Contains(l.Revocable, h.Fingerprint) && !s.isReplacing(l) && len(l.Revoked) < maxRevoked
	dropRevocable(l, h.Fingerprint)
	// Retiring knows hosts only by name. The revocation of one must not settle another of the same name.
	unsettledNamesake := !markRetiring(l, reason.CA, reason.Host)
	if revocable && !unsettledNamesake {
		l.Revoked = append(slices.Clone(l.Revoked), identity.Revoked{Retiring: reason, Key: h.Fingerprint, Address: h.Address})
	} else {
		requireNewCA(l, reason)
	}
}

// isReplacing reports whether a replacement of the CA is unfinished, so that some etcd may trust two CAs.
func (s *Server) isReplacing(l *identity.List) bool {
	return l.Replacing() || slices.ContainsFunc(l.Retiring, s.isFormerCA)
}

// updateRevocable updates which hosts are revocable, before each list is signed. With a new CA all are,
// because it has issued nothing yet. The CA's host and the holders of copies are not, because they can sign
// themselves any serial number.
func (s *Server) updateRevocable(next *identity.List) {
	if s.authority.Succeeds(s.list) {
		next.Revocable = nil
		for _, h := range next.Hosts {
			next.Revocable = append(next.Revocable, h.Fingerprint)
		}
	}
	roster := next.Roster()
	for _, name := range append(next.Holders(), next.Signer().Name, s.list.Signer().Name) {
		if h, listed := roster.ByName(name); listed {
			dropRevocable(next, h.Fingerprint)
		}
	}
}
