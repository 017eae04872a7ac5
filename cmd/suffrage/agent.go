package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"suffrage/internal/action"
	"suffrage/internal/agent"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/fleetlock"
	"suffrage/internal/identity"
	"suffrage/internal/power"
	"suffrage/internal/settings"
	"suffrage/internal/version"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

func newAgentCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "agent",
		Short: "Measure this host and its connections to all others",
		Long: `Run this on every host, usually as suffrage-agent.service. It measures round trips
to all other hosts of the roster, fsync and commit times of the disk, memory and
restarts. Other hosts of the roster read the samples over TLS. The agent decides
nothing.

The settings turn on more:
  agent.unit       starts, fences and retires this host's etcd server, when hosts of
                   the roster order it (docs/protocol.md)
  agent.reboot     lets 'suffrage host reboot' reboot this host
  agent.fleetlock  answers systems that update themselves and ask before they reboot
  etcd.endpoints   on a voter, saves snapshots at the times in snapshots.at
  endpoint.listen  connects etcd clients on this host, such as a Kubernetes API
                   server, to a voter (docs/endpoint.md)
  endpoint.kubernetes
                   connects clients of Kubernetes on this host to an API server that
                   answers

/metrics, /livez and /readyz are on the address in agent.metrics.

Exit codes: 0 stopped normally; 1 it could not listen, agent.unit cannot be used,
or a disk still hung at the end; 2 wrong settings, key or roster.`,
		Example: "  suffrage agent --config /etc/suffrage/suffrage.yaml",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if stopped := standDown(c); stopped {
				return nil
			}
			s, key, roster, err := settings.LoadHost(configPath(c))
			if err != nil {
				return err
			}
			if s.Agent.Dir == "" {
				s.Agent.Dir = filepath.Join(s.Data, "agent")
			}
			if here, err := s.Standing(); err == nil && !here.Datastore && s.AddressLost() {
				newLog(c).Warn("this host does not have its address, and waits for it or for a new one")
				if err := followAddress(c.Context(), s, key, newLog(c), true); err != nil || c.Context().Err() != nil {
					return err
				}
			}
			server, err := newServer(c.Context(), s)
			if err != nil {
				return err
			}
			reg, log := prometheus.NewRegistry(), newLog(c).With("host", s.Host)
			keeper, err := newSnapshotKeeper(s, roster, reg, log)
			if err != nil {
				return err
			}
			o := agent.Options{
				Config: s.Agent, Host: s.Host, Key: key, Roster: s.HostList(),
				Software: version.This().String(), Log: log, Registry: reg, Server: server, Reboot: rebooter(s), Run: func(ctx context.Context, downtime string) error { return runProgram(ctx, s, downtime) }, Ran: programRan, Standing: s.Standing, Certificates: watchedCertificates(s), Renew: certificateRenewer(s, key),
			}
			if server != nil {
				o.Lacks = standbyHost(s, roster).Lacks
				if s.Distro().Embedded && host.SystemdUnit.MatchString(s.Agent.Unit) {
					here := standbyHost(s, roster)
					o.K3s, o.K3sStarted, o.K3sSettings = here.K3sVersion(), here.K3sStarted, here.ClusterWide
				}
			}
			if keeper != nil {
				o.Snapshots = keeper.State
			}
			leads, err := newEndpoint(s, roster, reg, log)
			if err != nil {
				return err
			}
			if leads != nil {
				o.Endpoint = leads.Facts
			}
			const why = "etcd's leader moves to another host"
			shutdown := &power.Watcher{Event: power.Shutdown, Why: why, Log: log}
			sleep := &power.Watcher{Event: power.Sleep, Why: why, Log: log}
			o.ShuttingDown = func() bool { return shutdown.Pending() || sleep.Pending() }
			a, err := agent.New(o)
			if err != nil {
				return err
			}
			err = errors.Join(
				reg.Register(collectors.NewGoCollector()),
				reg.Register(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})))
			if err != nil {
				return fmt.Errorf("agent: metrics: %w", err)
			}
			agent.ReleaseCode()
			group, ctx := errgroup.WithContext(c.Context())
			group.Go(func() error { return a.Run(ctx) })
			group.Go(func() error { return followAddress(ctx, s, key, log, false) })
			if keeper != nil {
				group.Go(func() error { return keeper.Run(ctx) })
			}
			handOver := func() {
				if len(s.Etcd.Endpoints) > 0 {
					action.HandOverLeader(c.Context(), s.Path, log)
				}
			}
			group.Go(func() error { shutdown.Run(ctx, handOver); return nil })
			group.Go(func() error { sleep.Run(ctx, handOver); return nil })
			if leads != nil {
				group.Go(func() error { return leads.Run(ctx) })
			}
			if s.Agent.Fleetlock != "" {
				group.Go(func() error {
					return fleetlock.Run(ctx, s.Agent.Fleetlock, fleetlock.Handler(updater{s.Path, log}, log))
				})
			}
			if s.Endpoint.Kubernetes != "" {
				group.Go(func() error { return forwardKubernetes(ctx, s, log) })
			}
			if err := group.Wait(); !errors.Is(err, context.Canceled) {
				return err
			}
			return nil
		},
	}
}

// heldSnapshots are those of the open operation: they are not pruned.
func heldSnapshots(ctx context.Context, s settings.Settings) ([]string, error) {
	f, err := fleet.New(s.Refreshed(), nil, nil, nil)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	ctx, cancel := context.WithTimeout(ctx, s.Etcd.Timeout.Std())
	defer cancel()
	open, _, err := f.Lease.Open(ctx)
	if err != nil {
		return nil, err
	}
	if open == nil {
		return host.Held(s.Snapshots.Dir)
	}
	return host.Held(s.Snapshots.Dir, open.ID)
}

// newSnapshotKeeper saves this host's snapshots, nil where none are to be saved. What a killed save left can
// have the size of the database, so it goes at once.
func newSnapshotKeeper(s settings.Settings, roster *identity.Roster, reg prometheus.Registerer, log *slog.Logger) (*snapshots.Keeper, error) {
	snapshots.Tidy(s.Snapshots.Dir)
	metrics, err := snapshots.NewMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("agent: metrics: %w", err)
	}
	if len(s.Etcd.Endpoints) == 0 || len(s.Snapshots.At) == 0 {
		return nil, nil
	}
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return nil, config.Invalid(err)
	}
	routine := snapshots.Routine{
		Dir: s.Snapshots.Dir, Keep: s.Snapshots.Keep, Metrics: metrics, Log: log,
		Held: func(ctx context.Context) ([]string, error) { return heldSnapshots(ctx, s) },
		Source: func(ctx context.Context) (snapshots.Source, error) {
			s := s.Refreshed()
			look := fleet.Observe(ctx, s.Etcd, roster)
			return snapshots.SourceOf(look, s.Etcd, s.Host)
		},
	}
	return &snapshots.Keeper{Host: s.Host, Schedule: s.Snapshots.Schedule(), Save: routine.Run, Log: log}, nil
}
