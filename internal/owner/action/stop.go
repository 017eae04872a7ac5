package action

import (
	"context"
	"log/slog"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/stop"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/lease"
	"suffrage/membership/host"
)

// PlanStop describes the planned stop of this host's server. term is that of the Lease under which the guards have
// allowed it, or 0 if the Lease was released. Call done after the stop.
func PlanStop(ctx context.Context, s settings.Settings, member string, term uint64, log *slog.Logger) (p stop.Plan, done func(), err error) {
	s = s.Refreshed()
	roster, err := s.HostList().Load()
	if err != nil {
		return p, nil, err
	}
	p = stop.Plan{Host: s.Host, Member: member, Etcd: s.Etcd, HostOf: fleet.HostOf(roster), VirtualIPs: s.Address.Addresses(), Log: log}
	p.HandOverLeader = func(ctx context.Context) error {
		_, err := handOverLeader(ctx, s.Path, handOverTimeout)
		return err
	}
	if s.Distro().Embedded && host.Fenced(s.Data) == nil {
		p.K3s = readK3sSettings(ctx, s)
	}
	if term == 0 {
		return p, func() {}, nil
	}
	f, unopened := fleet.New(s, nil, roster, nil)
	if unopened != nil {
		p.Lease = func(context.Context) (clientv3.Cmp, error) { return clientv3.Cmp{}, unopened }
		return p, func() {}, nil
	}
	p.Lease = f.Lease.Right(lease.Term(term))
	return p, func() { f.Close() }, nil
}

// readK3sSettings returns the settings of K3s's server, as far as they can be read. The result is never nil.
func readK3sSettings(ctx context.Context, s settings.Settings) k3sconfig.Settings {
	unit, _ := services.ReadK3sUnit(ctx, services.LocalManager(), s.Agent.Unit) // then only the files count
	if k3s, _ := unit.Settings(s.K3s.ConfigDir); k3s != nil {
		return k3s
	}
	return k3sconfig.Settings{}
}

// StopInMaintenance runs a job that stops or restarts this host's server, once the host is in maintenance. It moves the
// clients away first. See PlanStop for term.
func StopInMaintenance(ctx context.Context, s settings.Settings, member string, term uint64, job host.Job, unit string) error {
	p, done, err := PlanStop(ctx, s, member, term, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer done()
	return services.Local().Run(ctx, job, services.Server(unit, stop.Guarded(p)))
}
