package daemon

import (
	"context"
	"fmt"
	"log/slog"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/retention"
	"suffrage/internal/service/agent"
	"suffrage/snapshots"
)

// operationSaver saves the snapshot with which an operation or a rollout begins.
type operationSaver struct {
	s   settings.Settings
	log *slog.Logger
}

// save saves a snapshot of this host's own voter. It fails for a suspect one, so that the controller asks another voter.
// The roster is read again: the agent lives longer than it.
func (o operationSaver) save(ctx context.Context, operation string) (fitness.SnapshotFacts, error) {
	var none fitness.SnapshotFacts
	s := o.s.Refreshed()
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return none, err
	}
	roster, err := s.HostList().Load()
	if err != nil {
		return none, err
	}
	src, err := snapshots.SourceOf(fleet.Observe(ctx, s.Etcd, roster), s.Etcd, s.Host)
	if err != nil {
		return none, err
	}
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return none, err
	}
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	src.HashKeys = agents.HashKeys

	got, err := hostArchive(s, o.log).Save(ctx, src, o.findKind(ctx, operation), nil)
	if err != nil {
		return none, err
	}
	if got.Doubt != "" {
		return none, fmt.Errorf("the snapshot of %s is suspect, because %s (docs/reference/backups.md#suspect-backups)",
			s.Host, got.Doubt.Reason())
	}
	return fitness.SnapshotFacts{File: got.Path, Revision: got.Revision, Size: got.Size, Hash: got.SHA256}, nil
}

// findKind asks etcd whether the order is for an upgrade, because an order has no key for that. If etcd does not tell, the
// snapshot stays as long as that of an upgrade.
func (o operationSaver) findKind(ctx context.Context, operation string) retention.Kind {
	r, err := lastRollout(ctx, o.s)
	if err != nil || r != nil && r.ID == operation && r.MayUpgrade() {
		return retention.Upgrade
	}
	return retention.Operation
}
