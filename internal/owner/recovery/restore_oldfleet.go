package recovery

import (
	"context"
	"slices"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership/etcd"
)

const (
	// oldFleetWatchTime is how long the new fleet watches the addresses of the old one.
	oldFleetWatchTime = 90 * 24 * time.Hour
	// maxWatchedHosts bounds these addresses. The members come first among them.
	maxWatchedHosts = 64
)

// replacementWarning tells the owner in the preview what the proof will do.
const replacementWarning = "This host keeps a proof that the old cluster was replaced. Old voters that get it do not start again " +
	"once that cluster has lost its quorum. So rehearse only on a machine outside the fleet."

// signReplacement signs the proof for the old hosts that their cluster was replaced. It needs this host's old key, so
// it runs before that is moved aside. It returns nil on a host that was in no fleet, or whose files are damaged: a
// restore must work there too.
func signReplacement(s settings.Settings) *identity.FormerFleet {
	key, keyErr := identity.LoadKey(s.KeyFile())
	list, listErr := s.HostList().LoadList()
	if keyErr != nil || listErr != nil {
		return nil
	}
	here, _ := s.Standing() // the proof holds without the cluster's ID too
	return newFormerFleet(key.SignReplacement(here.Cluster, time.Now()), list.Hosts)
}

// planUnsignedReplacement gives a proof to a reinstalled K3s server at an address of the old fleet. The old servers ask
// there, and confirm the proof by the cluster that they find.
func (r *restorer) planUnsignedReplacement(old []identity.RosterHost) {
	isHere := func(h identity.RosterHost) bool { return r.hasAddress(h.Address) }
	if r.state.K3sUnit != "" && slices.ContainsFunc(old, isHere) && signReplacement(r.s) == nil {
		r.state.Former = newFormerFleet(identity.Replacement{At: time.Now().UTC().Truncate(time.Second)}, old)
	}
}

func newFormerFleet(proof identity.Replacement, hosts []identity.RosterHost) *identity.FormerFleet {
	former := &identity.FormerFleet{Replacement: proof}
	for _, h := range hosts {
		former.Hosts = append(former.Hosts, h.Fingerprint)
	}
	return former
}

// publishReplacement lets this host's agent tell the old hosts. It comes only after the new cluster has
// started, because until then the owner can cancel the restore.
func (r *restorer) publishReplacement() error {
	if r.state.Former == nil {
		return nil
	}
	return r.s.HostList().AddFormerFleet(*r.state.Former)
}

// watchOldHosts tells the controllers where the old cluster could come back.
func (r *restorer) watchOldHosts(ctx context.Context, f *fleet.Client) error {
	old := etcd.OldFleet{Until: time.Now().UTC().Add(oldFleetWatchTime)}
	for _, p := range r.state.Places[:min(len(r.state.Places), maxWatchedHosts)] {
		old.Hosts = append(old.Hosts, etcd.OldHost{Name: p.Host, Peer: p.Peer})
	}
	return etcd.SaveOldFleet(ctx, f.KV, old)
}
