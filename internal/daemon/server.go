package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/ready"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/host/journal"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/membership/rollout"
)

// newServer is this host's etcd server for its agent, nil where the agent runs none.
func newServer(ctx context.Context, s settings.Settings, log *slog.Logger) (agent.Server, error) {
	if s.Agent.Unit == "" || !s.Distro().MovesVotes {
		return nil, nil
	}
	if s.Distro().Embedded {
		return newK3sServer(ctx, s, log)
	}
	m, err := s.MemberConfig()
	if err != nil {
		return nil, config.Invalid(fmt.Errorf("agent.unit is set, so this host may become a voter: %w", err))
	}
	unit, err := openUnit(ctx, s, host.Systemd{Name: s.Agent.Unit})
	if err != nil {
		return nil, fmt.Errorf("agent.unit: %w", err)
	}
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return nil, err
	}
	return host.New(host.Options{
		Host: s.Host, Data: s.Data, Datastore: m.DataDir, Snapshots: s.Snapshots.Dir, Peer: m.AdvertisePeer,
		ChecksStarts: func(context.Context) bool { return true }, // a member of Suffrage joins only by an order
		Fleet:        newLeaseReader(ctx, s), Unit: serverUnit{unit, stopper{s, log}},
		Save: operationSaver{s, log}.save, Member: memberIn, Renew: certificateRenewer(s, key),
	})
}

// newLeaseReader closes its connections when the context ends.
func newLeaseReader(ctx context.Context, s settings.Settings) *fleet.LeaseReader {
	r := &fleet.LeaseReader{Settings: s}
	context.AfterFunc(ctx, r.Close)
	return r
}

// unitTime is how long systemd may take to tell what it has loaded.
const unitTime = 30 * time.Second

// openUnit is what runs the server. One of systemd's is looked at first: better no
// agent than one whose orders fail in the middle of a swap.
func openUnit(ctx context.Context, s settings.Settings, u host.Systemd) (restartableUnit, error) {
	if filepath.IsAbs(u.Name) {
		return host.Socket(u.Name), nil
	}
	u.Data = s.Data
	if container.Inside() { // K3s's container may be down, and the agent has to report that
		return container.Here.Unit(u), nil
	}
	ctx, cancel := context.WithTimeout(ctx, unitTime)
	defer cancel()
	return journal.Unit{Systemd: u}, u.Check(ctx)
}

// k3sUnit is a unit that knows how it starts K3s, and what K3s has logged.
type k3sUnit interface {
	K3sUnit(ctx context.Context) (k3sconfig.Unit, error)
	Log(ctx context.Context, since time.Time) (string, error)
}

// newK3sServer is this host's K3s server for its agent.
func newK3sServer(ctx context.Context, s settings.Settings, log *slog.Logger) (agent.Server, error) {
	roster, err := s.HostList().Load()
	if err != nil {
		return nil, config.Invalid(err)
	}
	k := &host.K3s{Home: k3sconfig.Home{Config: s.K3s.ConfigDir, DataDir: s.K3s.DataDir}, Probe: ready.Client{K3s: s.K3s.DataDir}}
	k.FindRemoval = func(ctx context.Context) (*membership.Operation, error) { return fleet.FindRemoval(ctx, s) }
	k.ConfirmListed = func(ctx context.Context) error { return fleet.ConfirmListed(ctx, s) }
	if self, ok := roster.ByName(s.Host); ok {
		k.Address = self.Address.String()
	}
	unit, err := openUnit(ctx, s, host.Systemd{Name: s.Agent.Unit, K3s: true, DataDir: s.K3s.DataDir, Config: s.K3s.ConfigDir})
	if err != nil {
		return nil, fmt.Errorf("agent.unit: %w", err)
	}
	if u, is := unit.(k3sUnit); is {
		k.Server, k.Log = u.K3sUnit, u.Log
		k.BeforeStepDown = func(ctx context.Context, k3s k3sconfig.Settings, _ uint64) error {
			return newServerCorrector(s, k).correct(ctx, k3s)
		}
		k.Fetch = func(ctx context.Context, from, operation string) (k3sconfig.Bundle, error) {
			return fetchK3sBundle(ctx, s, from, operation)
		}
	}
	if s.K3s.AgentUnit != "" {
		if k.Agent, err = openUnit(ctx, s, host.Systemd{Name: s.K3s.AgentUnit, Behind: true}); err != nil {
			return nil, fmt.Errorf("k3s.agent_unit: %w", err)
		}
	}
	return host.New(host.Options{
		Host: s.Host, Data: s.Data, Datastore: s.Member.DataDir, Snapshots: s.Snapshots.Dir, Peer: settings.PeerURL(roster, s.Host),
		ChecksStarts: func(ctx context.Context) bool { return checksK3sStarts(ctx, s, k) },
		Fleet:        newLeaseReader(ctx, s), Unit: serverUnit{unit, stopper{s, log}}, K3s: k,
		Save: operationSaver{s, log}.save, Member: memberIn,
	})
}

// checksK3sStarts reports whether "suffrage standby before-start" runs before K3s's server starts without a
// datastore. A drop-in of its unit does that, or the entry point of its container in a fleet with a signed list.
func checksK3sStarts(ctx context.Context, s settings.Settings, k *host.K3s) bool {
	if container.Inside() {
		_, err := s.HostList().LoadList()
		return err == nil
	}
	if k.Server == nil {
		return false
	}
	u, err := k.Server(ctx)
	return err == nil && standby.ChecksStart(u)
}

// fetchK3sBundle gets the settings of another K3s server.
func fetchK3sBundle(ctx context.Context, s settings.Settings, from, operation string) (k3sconfig.Bundle, error) {
	_, key, roster, err := settings.LoadHost(s.Path)
	if err != nil {
		return k3sconfig.Bundle{}, err
	}
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	return agents.K3sBundle(ctx, from, operation)
}

// memberIn is the ID of the member that a datastore belongs to.
func memberIn(datastore string) (string, error) {
	id, err := member.IdentityOf(datastore)
	return id.Member, err
}

// rebooter is how the agent reboots this host, nil if the settings do not allow it.
func (st stopper) rebooter(reboot func(context.Context) error) func(context.Context, string) error {
	s := st.s
	if !s.Agent.Reboot {
		return nil
	}
	return func(ctx context.Context, downtime string) error {
		task, err := fleet.DowntimeTask(ctx, s, downtime)
		if err == nil && task != string(membership.Reboot) {
			err = fmt.Errorf("etcd does not say that %s is to reboot: it is in maintenance for something else", s.Host)
		}
		if err != nil {
			return err
		}
		return st.stopAsPlanned(ctx, reboot, func(context.Context) bool { return true })
	}
}

// runProgram starts the owner's program that this host is down for. It may restart the server at any moment.
func (st stopper) runProgram(ctx context.Context, downtime string) error {
	s := st.s
	task, err := fleet.DowntimeTask(ctx, s, downtime)
	if err != nil {
		return err
	}
	name, runs := strings.CutPrefix(task, string(rollout.RunProgram)+" ")
	if !runs {
		return fmt.Errorf("etcd does not say that %s is to run a program: it is in maintenance for something else", s.Host)
	}
	program := host.Program{Name: name}
	return st.stopAsPlanned(ctx, program.Run, func(ctx context.Context) bool {
		ran, err := program.Ran(ctx)
		return err != nil || ran.Runs
	})
}

func programRan(ctx context.Context, program string) (rollout.Ran, error) {
	return host.Program{Name: program}.Ran(ctx)
}
