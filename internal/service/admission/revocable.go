package admission

import (
	"net/netip"
	"slices"

	"suffrage/internal/base/identity"
)

// maxRevoked bounds identity.List.Revoked. One more removal needs a new CA, which empties it.
const maxRevoked = 100

// noteNewHost records whether a host that joins is revocable. Call it before its key is taken out of Removed.
func noteNewHost(l *identity.List, h identity.RosterHost) {
	hasKey := func(r identity.Revoked) bool { return r.Key == h.Fingerprint }
	// A key that returns may have certificates of an older version, or for another address.
	known := !slices.Contains(l.Removed, h.Fingerprint) ||
		slices.ContainsFunc(l.Revoked, func(r identity.Revoked) bool { return hasKey(r) && r.Address == h.Address })
	l.Revoked = slices.DeleteFunc(slices.Clone(l.Revoked), hasKey)
	exposeRevokedAt(l, h.Address)
	// A fleet without Copies may have the Kubernetes rules of an older version, whose tokens belong to no host.
	if known && l.Copies != nil {
		l.Revocable = append(slices.Clone(l.Revocable), h.Fingerprint)
	}
}

// exposeRevokedAt asks for a new CA if another host gets the address of a revoked one. Nobody checks the revocation
// list when connecting to a server, so the old certificate could pose as the new host (docs/reference/etcd.md#revoked-certificates).
func exposeRevokedAt(l *identity.List, address netip.Addr) {
	for _, r := range l.Revoked {
		if r.Address == address {
			requireNewCA(l, r.Retiring)
		}
	}
}

// requireNewCA records a reason to replace the CA that no revocation settles. Retiring knows hosts only by name, so
// the revocations of all hosts of that name end with it.
func requireNewCA(l *identity.List, reason identity.Retiring) {
	markRetiring(l, reason.CA, reason.Host)
	l.Revoked = slices.DeleteFunc(slices.Clone(l.Revoked), func(r identity.Revoked) bool { return r.Retiring == reason })
}

func dropRevocable(l *identity.List, key identity.Fingerprint) {
	l.Revocable = slices.DeleteFunc(slices.Clone(l.Revocable), func(k identity.Fingerprint) bool { return k == key })
}

// noteRemovedHost records that the CA must be replaced, and whether a revocation can do instead.
func (s *Server) noteRemovedHost(l *identity.List, h identity.RosterHost) {
	reason := identity.Retiring{CA: s.authority.Key().Fingerprint(), Host: h.Name}
	revocable := slices.Contains(l.Revocable, h.Fingerprint) && !s.isReplacing(l) && len(l.Revoked) < maxRevoked
	dropRevocable(l, h.Fingerprint)
	// Retiring knows hosts only by name. The revocation of one must not settle another of the same name.
	if unsettledNamesake := !markRetiring(l, reason.CA, reason.Host); revocable && !unsettledNamesake {
		l.Revoked = append(slices.Clone(l.Revoked), identity.Revoked{Retiring: reason, Key: h.Fingerprint, Address: h.Address})
	} else {
		requireNewCA(l, reason)
	}
}

// isReplacing reports whether some etcd may trust two CAs.
func (s *Server) isReplacing(l *identity.List) bool {
	return l.Replacing() || slices.ContainsFunc(l.Retiring, s.isFormerCA)
}

// updateRevocable runs before each signature. A new CA has issued nothing yet, so all hosts begin as revocable. A host
// that gets the CA or a copy can sign itself any serial number.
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
