package mover

import (
	"cmp"
	"context"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
	"suffrage/membership/etcd"
)

// K3s's etcd has a longer election timeout than Suffrage's has by default, and the fleet's links and disks may need it. So an
// adoption makes K3s's default a shared setting. In each host's own file it would hide later changes, and miss new hosts.

// k3sElectionSettings returns the shared settings that an adoption adds. They are K3s's defaults, so an undo can leave them.
func k3sElectionSettings() map[string]string {
	timeout := distro.K3s.ElectionTimeout.String()
	return map[string]string{settings.KeyElection: timeout, "controller.limits.election_timeout": timeout}
}

// lowersElectionTimeout reports whether the next settings have a shorter election timeout than this host's K3s.
func (v survey) lowersElectionTimeout() bool {
	present := cmp.Or(v.given.ElectionTimeout(), distro.K3s.ElectionTimeout)
	return v.Store == move.Embedded && v.next.Member.ElectionTimeout.Std() < present
}

// checkElectionTimeout refuses to lower a timeout above K3s's default. Only the owner can keep that one, because it may
// need a longer Lease too.
func (v survey) checkElectionTimeout(host string) error {
	present := v.given.ElectionTimeout()
	if present <= distro.K3s.ElectionTimeout || !v.lowersElectionTimeout() {
		return nil
	}
	return advice.Errorf("etcd's election timeout on %s would fall below the %s of K3s's etcd-arg\n  → %s\n"+
		"  → If this host's own settings have that key, add --local",
		host, present, advice.Sudo("suffrage config set %s %s", settings.KeyElection, present))
}

// shareElectionTimeout stores the settings in K3s's etcd, so that they move with its data.
func (m *mover) shareElectionTimeout(ctx context.Context) error {
	by := etcd.LogEntry{At: time.Now().UTC(), By: "cluster adopt", Reason: "to keep K3s's election timeout"}
	return m.withFleet(func(f *fleet.Client) error {
		return f.ExplainWrite(etcd.UpdateSettings(ctx, f.KV, by, func(values map[string]string) error {
			for key, value := range k3sElectionSettings() {
				values[key] = cmp.Or(values[key], value)
			}
			return nil
		}))
	})
}
