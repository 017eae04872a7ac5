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
// etcd, so its word is not enough. Nor is that of a reinstalled host, which nobody knows. And a proof expires once this
// cluster has kept its quorum after it came. It then counts only while the new cluster serves.

// ConfirmsReplacement reports whether a voter has signed a proof, or this host can confirm it now.
func ConfirmsReplacement(ctx context.Context, s settings.Settings, roster *identity.Roster, r identity.Replacement) bool {
	s, here, ob := observeForProofs(ctx, s, roster, r)
	return isVouchedFor(s, roster, r, ob, here)
}

// observeForProofs returns the settings with etcd's real directory, this host's datastore, and what K3s's servers answer.
func observeForProofs(ctx context.Context, s settings.Settings, roster *identity.Roster, proofs ...identity.Replacement,
) (_ settings.Settings, here host.Standing, ob etcd.Observation) {
	if start := loadStart(s); start != nil {
		s.Member.DataDir = start.Datastore
	}
	here, _ = s.Standing() // without it, no cluster counts as another one
	if s.Distro().Embedded && here.Datastore {
		ob = Observe(ctx, addNewFleet(s, proofs...), roster)
	}
	return s, here, ob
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

// findBindingProof returns a proof that keeps this host's datastore from starting, or nil. The result is confirmed, and says
// whether it has expired.
func findBindingProof(ctx context.Context, s settings.Settings, roster *identity.Roster, proofs []identity.Replacement,
	ob etcd.Observation, here host.Standing,
) *identity.Replacement {
	var expired *identity.Replacement
	for _, r := range selectRelevantProofs(s, proofs, here) {
		if r.Unconfirmed && !isVouchedFor(s, roster, r, ob, here) {
			continue
		}
		r.Unconfirmed = false
		if !slices.ContainsFunc(proofs, func(kept identity.Replacement) bool { return kept.HasOutlived(r) }) {
			return &r
		}
		if expired == nil && newClusterServes(ctx, s, roster, r, ob, here) {
			expired = new(r.WithExpiry(true))
		}
	}
	return expired
}

// selectRelevantProofs leaves out those that say nothing about this host's datastore. It is of the new cluster, or a host has
// only passed on the proof of what may have been a rehearsal.
func selectRelevantProofs(s settings.Settings, proofs []identity.Replacement, here host.Standing) []identity.Replacement {
	return slices.DeleteFunc(slices.Clone(proofs), func(r identity.Replacement) bool {
		hasRejoined := r.Cluster != here.Cluster && isMadeAfter(s.Member.DataDir, r.At)
		castsDoubt := func(kept identity.Replacement) bool { // only the stored one can
			return kept.HasOutlived(r) || kept.IsDoubtful() && kept.At.Equal(r.At)
		}
		return hasRejoined || r.Address.IsValid() && slices.ContainsFunc(proofs, castsDoubt)
	})
}

// newClusterServes reports whether this host sees the cluster of a restore now. Suffrage's own etcd has a new CA there, so
// only its open port shows.
func newClusterServes(ctx context.Context, s settings.Settings, roster *identity.Roster, r identity.Replacement,
	ob etcd.Observation, here host.Standing,
) bool {
	if s.Distro().Embedded {
		return isConfirmed(s, roster, r, ob, here)
	}
	by, _ := r.Restorer(roster)
	ctx, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	return AcceptsPeers(ctx, settings.PeerURL(roster, by.Name))
}

// isVouchedFor reports whether a voter has signed a proof, or etcd confirms it.
func isVouchedFor(s settings.Settings, roster *identity.Roster, r identity.Replacement, ob etcd.Observation, here host.Standing) bool {
	return isConfirmed(s, roster, r, ob, here) || isSignedByMember(r, roster, listOwnMembers(s, roster, ob, here))
}

// listOwnMembers returns the hosts in this host's cluster, from the newest source. The votes may have moved since etcd's start.
func listOwnMembers(s settings.Settings, roster *identity.Roster, ob etcd.Observation, here host.Standing) []string {
	if clusterServes(ob, here) {
		return hostsOfMembers(ob.Members)
	}
	hosts := listMemberHosts(s, roster)
	if start := loadStart(s); hosts == nil && start != nil { // etcd has the datastore open
		return start.Members
	}
	return hosts
}

func hostsOfMembers(members []membership.Member) (hosts []string) {
	for _, m := range members {
		hosts = append(hosts, m.Host)
	}
	return hosts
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
