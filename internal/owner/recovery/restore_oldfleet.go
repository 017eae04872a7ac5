package recovery

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/show/view"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

const (
	// oldFleetWatchTime is how long the new fleet watches the addresses of the old one.
	oldFleetWatchTime = 90 * 24 * time.Hour
	// maxWatchedHosts bounds these addresses. The members come first among them.
	maxWatchedHosts = 64

	oldVotersPage = "docs/5-trouble/recovery.md#when-old-voters-return"
)

// replacementWarning tells the owner in the preview what the proof will do.
const replacementWarning = "This host keeps a proof that the old cluster was replaced. Old voters that get it can stay off " +
	"after an outage. So rehearse only on a machine outside the fleet."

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

// planUnsignedReplacement gives a proof to a host that has no key of the old fleet. Old hosts sign it when they join. Old K3s
// servers also find it if this host has an old address, and confirm it by the cluster there.
func (r *restorer) planUnsignedReplacement(old []identity.RosterHost) {
	if len(old) == 0 || signReplacement(r.s) != nil {
		return
	}
	r.state.Former = newFormerFleet(identity.Replacement{At: time.Now().UTC().Truncate(time.Second)}, old)
	r.warnsOfProof = r.state.K3sUnit != "" && slices.ContainsFunc(old, func(h identity.RosterHost) bool { return r.hasAddress(h.Address) })
}

// readOldHosts returns the hosts of the fleet that a backup is from. A plain snapshot has them where the CA keeps its list.
func readOldHosts(ctx context.Context, origin backupfile.Restorable, snapshot string) (hosts []identity.RosterHost) {
	if len(origin.Hosts) > 0 {
		return origin.Hosts
	}
	key, decode := authority.RegisterKey, func(value []byte) []byte { return value }
	if origin.K3s {
		key, decode = apiserver.StoredListKey, apiserver.DecodeStoredList
	}
	_ = snapshots.Scan(ctx, snapshot, key, func(e snapshots.Entry) bool { // a restore also works without them
		if e.Key == key {
			hosts = identity.ClaimedHosts(decode(e.Value))
		}
		return e.Key != key
	})
	return hosts
}

// passProofOn lets this host's agent tell the old hosts. It comes before the old key and host list are moved aside. A join
// also works without a proof.
func (m *localHost) passProofOn(ctx context.Context, newFleet netip.Addr) error {
	proof, err := fleet.FindProofToPassOn(ctx, m.s, newFleet)
	if err != nil {
		why := fmt.Sprintf("%s passes on no proof of a restore, because %v. If old voters may return, read %s", m.s.Host, err, oldVotersPage)
		m.progress.Printf("%s", view.Wrap(why, ""))
	}
	list, _, isListed := m.s.ListEntry()
	if proof == nil || !isListed {
		return nil
	}

	if err := m.s.HostList().AddFormerFleet(*newFormerFleet(*proof, list.Hosts)); err != nil {
		return err
	}
	m.progress.Printf("%s now gives the other old hosts the proof that their cluster was replaced.", m.s.Host)
	return nil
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
