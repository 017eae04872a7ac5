package fleet

import (
	"context"
	"slices"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/host"
)

// The proof of a restore keeps voters from starting. This file says whose proof may do that. A K3s agent has no power over
// etcd, so its word is not enough. Nor is that of a reinstalled host, which nobody knows.

// ConfirmsReplacement reports whether this host can confirm a proof now.
func ConfirmsReplacement(ctx context.Context, s settings.Settings, roster *identity.Roster, r identity.Replacement) bool {
	var v membership.View
	here, _ := s.Standing() // without it, no cluster counts as another one
	if s.Distro().Embedded && here.Datastore {
		Observe(ctx, s.Etcd, roster).Fill(&v)
	}
	return isConfirmed(s, r, v, here)
}

// isConfirmed judges a proof by what etcd shows. A restored K3s keeps its CAs, so the old servers can see the new cluster, and
// nobody without those keys can fake it. With Suffrage's own etcd the CA is new, but every listed host has power over etcd.
func isConfirmed(s settings.Settings, r identity.Replacement, v membership.View, here host.Standing) bool {
	switch {
	case !r.Unconfirmed:
		return true
	case !s.Distro().Embedded:
		return r.IsSigned()
	case here.Member == "" || v.QuorumState() != membership.QuorumServing:
		return false
	}
	return len(v.Clusters) > 1 || !clusterServes(v, here)
}

// isSignedByMember reports whether a proof comes from one of these hosts. It then needs no confirmation, which would be
// missing while all hosts boot together.
func isSignedByMember(r identity.Replacement, roster *identity.Roster, members []string) bool {
	by, ok := r.Restorer(roster)
	return ok && r.IsSigned() && slices.Contains(members, by.Name)
}
