package fleet

import (
	"context"
	"net/netip"
	"slices"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/agent"
)

// FindProofToPassOn returns the proof that this host hands to the other old hosts once it has joined the fleet at an address.
// They ask only at the addresses that they know, and the host of the restore may be off, or elsewhere. It needs this host's
// old key. It returns nil unless that fleet says that it has replaced this one.
func FindProofToPassOn(ctx context.Context, s settings.Settings, newFleet netip.Addr) *identity.Replacement {
	list, there, isListed := s.ListEntry()
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil || !isListed {
		return nil
	}
	roster := list.Roster()

	there.Address = newFleet // all agents of a fleet usually have the same port
	asking, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	proof := agent.FetchReplacement(asking, key, roster, there)
	if proof == nil {
		return nil
	}

	if !proof.IsSigned() {
		// While an old etcd runs, the restore may be a rehearsal. This host's signature would then alarm the real fleet.
		if slices.ContainsFunc(askOldHosts(ctx, s, key, roster, *proof, ""), func(h oldHost) bool { return h.runs }) {
			return nil
		}
		proof = new(key.SignReplacement(proof.Cluster, proof.At))
	}
	proof.Address, proof.Unconfirmed = newFleet, false
	return proof
}
