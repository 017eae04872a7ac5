package recovery

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/k3s/nextstart"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// findLeftK3s gives a host without settings those of its K3s server, if that has a datastore or the fence in its place.
// Such a host has left its fleet, or was never in one.
func (m *localHost) findLeftK3s(ctx context.Context) error {
	if m.hasConfig {
		return nil
	}
	running, err := m.finder.Find(ctx)
	if err != nil || running != nil && !running.RunsEtcd {
		return err
	}
	if running == nil && !(services.Units{Manager: m.finder.Systemd}).Exists(ctx, distro.K3s.ServerUnit) {
		return nil
	}

	withK3s := *m
	if err := withK3s.useK3sServer(ctx); err != nil {
		return err
	}
	if durable.Exists(datafence.Path(withK3s.s.K3s.Datastore())) {
		*m = withK3s
	}
	return nil
}

// mustMoveK3sAside asks what K3s's next start would do, because the rejoin starts K3s without the old fleet's guards. It
// refuses where neither a start nor a move is safe. first is the new fleet's host.
func (m *localHost) mustMoveK3sAside(ctx context.Context, first netip.Addr, isInOtherFleet bool) (bool, error) {
	defer m.progress.IfSlow("Asking the other hosts about this host's cluster")()
	h := hostcheck.NewLeaving(machine.NewStandby(m.s, nil), m.s, first)
	d, err := h.PlanDeparture(ctx)
	if err != nil {
		return false, err
	}
	m.isLeftAgent = !isInOtherFleet && d.Outcome == nextstart.RunsAgent

	hasTwoClusters := d.Witness.Address != ""
	isUnproven := d.Outcome == nextstart.Serves && d.Sign == nextstart.NoSign && !d.IsInUse()
	switch {
	case d.LacksDisk:
		return false, explainLackingDisk(ctx, h, d)
	case d.IsServed && hasTwoClusters:
		return false, m.explainQuorum()
	case d.IsServed && isInOtherFleet:
		return false, advice.Errorf("%w\n  → If K3s is in the right cluster already, run %s; then join without --aside",
			m.explainQuorum(), advice.Sudo("suffrage leave"))
	case d.Outcome == nextstart.Founds && !m.hasK3sToken(ctx, h.Host):
		return false, fmt.Errorf("K3s on %s has neither a datastore nor a token, so it would make a cluster of its own\n"+
			"  → If its disk is not mounted, mount it. Otherwise set token: in %s", m.s.Host, h.K3sConfigFile())
	case isInOtherFleet:
		return true, nil
	case isUnproven:
		return false, advice.Errorf("K3s on %s has a datastore, and no etcd says whether it is of the cluster at %s\n"+
			"  → If that etcd is down, run the same command again when it is back\n"+
			"  → If the datastore is of that cluster: start K3s, and leave --aside out\n"+
			"  → If it is of a cluster with other certificates: install K3s anew, and leave --aside out", m.s.Host, first)
	}
	return d.NeedsOwner() && !d.IsInOperation || d.Outcome == nextstart.Exits, nil
}

// explainLackingDisk advises to stop K3s before the deletion, because each retry of its unit makes that folder again.
func explainLackingDisk(ctx context.Context, h leaving.Host, d leaving.Departure) error {
	stop := advice.Sudo("systemctl stop %s", cmp.Or(d.Role.Unit, h.ServerUnitName()))
	return advice.Errorf("%s\n  → Mount that disk, then run the same command again\n"+
		"  → If the data are gone for good, first remove a link or mount that leads to them, and run: %s; then: %s",
		h.DescribeDanger(ctx, d), stop, advice.Sudo("rm -rf %s", h.AdditionsFolder()))
}

// hasK3sToken reports whether K3s's server can join once the rejoin has named a server. It may use its own copy.
func (m *localHost) hasK3sToken(ctx context.Context, h standby.Host) bool {
	given, err := h.K3sServerSettings(ctx)
	if err != nil {
		return false
	}
	given["server"] = []k3sconfig.Setting{{Value: "https://the-new-fleet"}}
	return len(h.CheckK3sCanJoin(given)) == 0 || durable.Exists(localk3s.TokenFile(m.s))
}

// runsK3sAgent reports whether K3s is an agent here, and stays one.
func (m *localHost) runsK3sAgent() bool { return m.isLeftAgent || host.Fenced(m.s.Data) != nil }
