package fleet

import (
	"context"
	"slices"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// The proof of a restore keeps voters from starting. This file says whose proof may do that. A K3s agent has no power over
// etcd, so its word is not enough. Nor is that of a reinstalled host, which nobody knows.

// ConfirmsReplacement reports whether this host can confirm a proof now.
func ConfirmsReplacement(ctx context.Context, s settings.Settings, roster *identity.Roster, r identity.Replacement) bool {
	if start := loadStart(s); start != nil {
		s.Member.DataDir = start.Datastore
	}
	here, _ := s.Standing() // without it, no cluster counts as another one

	var ob etcd.Observation
	if s.Distro().Embedded && here.Datastore {
		ob = Observe(ctx, addNewFleet(s, r), roster)
	}
	return isConfirmed(s, roster, r, ob, here)
}

// addNewFleet returns etcd's settings with the addresses that these proofs name, because a restore may have had a new one.
func addNewFleet(s settings.Settings, proofs ...identity.Replacement) etcd.Config {
	cfg := s.Etcd
	cfg.Endpoints = slices.Clone(cfg.Endpoints)
	for _, r := range proofs {
		endpoint := clientURL(r.Address.String())
		if s.Distro().Embedded && r.Address.IsValid() && !slices.Contains(cfg.Endpoints, endpoint) {
			cfg.Endpoints = append(cfg.Endpoints, endpoint)
		}
	}
	return cfg
}

// findBindingProof returns a proof that keeps this host's stopped datastore from starting, or nil. It stores one that it has
// just confirmed, because the new cluster may be away at the next attempt.
func findBindingProof(s settings.Settings, roster *identity.Roster, proofs []identity.Replacement, ob etcd.Observation,
	here host.Standing,
) *identity.Replacement {
	for _, r := range selectRelevantProofs(s, proofs, here) {
		switch {
		case !r.Unconfirmed:
			return &r
		case isConfirmed(s, roster, r, ob, here):
			r.Unconfirmed = false
			_ = s.HostList().KeepReplacement(r) // the agent tries it too
			return &r
		case isSignedByMember(r, roster, listMemberHosts(s, roster)):
			return &r
		}
	}
	return nil
}

// selectRelevantProofs leaves out those that say nothing about this host's datastore. It is of the new cluster, or its cluster has
// run on through what may have been a rehearsal.
func selectRelevantProofs(s settings.Settings, proofs []identity.Replacement, here host.Standing) []identity.Replacement {
	hasDoubt := slices.ContainsFunc(proofs, identity.Replacement.IsDoubtful) // only the stored one can say so
	return slices.DeleteFunc(slices.Clone(proofs), func(r identity.Replacement) bool {
		hasRejoined := r.Cluster != here.Cluster && isMadeAfter(s.Member.DataDir, r.At)
		return hasRejoined || hasDoubt && r.Address.IsValid()
	})
}

// isConfirmed judges a proof by what etcd shows. A restored K3s keeps its CAs, so the old servers can see the new cluster, and
// nobody without those keys can fake it. With Suffrage's own etcd the CA is new, but every listed host has power over etcd.
func isConfirmed(s settings.Settings, roster *identity.Roster, r identity.Replacement, ob etcd.Observation, here host.Standing) bool {
	switch {
	case !s.Distro().Embedded:
		return r.IsSigned()
	case here.Member == "" || !hasQuorum(ob):
		return false
	case len(ob.Clusters) > 1 || ob.ClusterID != here.Cluster:
		return true
	}

	// A cluster with the same ID may be this host's own, after it has removed this member.
	by, _ := r.Restorer(roster)
	isRestorer := func(m membership.Member) bool { return m.Host == by.Name && m.Responding }
	return !clusterServes(ob, here) && slices.ContainsFunc(ob.Members, isRestorer)
}

// isSignedByMember reports whether a proof comes from one of these hosts. It then needs no confirmation, which would be
// missing while all hosts boot together.
func isSignedByMember(r identity.Replacement, roster *identity.Roster, members []string) bool {
	by, ok := r.Restorer(roster)
	return ok && r.IsSigned() && slices.Contains(members, by.Name)
}
