package fleet

import (
	"context"
	"fmt"
	"net/netip"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/lists"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/agent"
)

// FindProofToPassOn returns the proof that this host hands to the other old hosts once it has joined the fleet at an address.
// They ask only at the addresses that they know, and the host of the restore may be off, or elsewhere. It needs this host's
// old key, and returns nil without that. The error says why there is no proof otherwise.
func FindProofToPassOn(ctx context.Context, s settings.Settings, newFleet netip.Addr) (*identity.Replacement, error) {
	list, there, isListed := s.ListEntry()
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil || !isListed {
		return nil, nil
	}
	roster := list.Roster()

	there.Address = newFleet // all agents of a fleet usually have the same port
	asking, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	proof := agent.FetchReplacement(asking, key, roster, there)
	if proof == nil {
		return nil, fmt.Errorf("the new fleet gives none at %s", there.AddrPort())
	}

	if !proof.IsSigned() {
		// While an old etcd runs, the restore may be a rehearsal. This host's signature would then alarm the real fleet.
		if running := lists.Find(askOldHosts(ctx, s, key, roster, *proof, ""), func(h oldHost) bool { return h.runs }); running != nil {
			return nil, fmt.Errorf("etcd still runs on %s of the old fleet", running.name)
		}
		proof = new(key.SignReplacement(proof.Cluster, proof.At))
	}
	proof.Address, proof.Unconfirmed = newFleet, false
	return proof, nil
}
