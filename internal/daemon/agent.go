// Package daemon assembles the services: agent, controller, member, certificate authority and virtual IP.
// Each Run function loads a settings file and serves until its context ends.
package daemon

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/sync/errgroup"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/version"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/disk"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/readdress"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/membership/kube"
	"suffrage/membership/rollout"
)

// AgentPart adds one job to the options of an agent.
type AgentPart func(*agent.Options) error

// RunAgent measures this host and carries out orders until the context ends. Each extra part may change the
// agent's options before it starts.
func RunAgent(ctx context.Context, path string, log *slog.Logger, extra ...AgentPart) error {
	if waitWhileRemoved(ctx, path, log) {
		return nil
	}
	s, key, roster, err := settings.LoadHost(path)
	if err != nil {
		return err
	}
	s.Agent.Dir = cmp.Or(s.Agent.Dir, filepath.Join(s.Data, "agent"))
	if here, err := s.Standing(); err == nil && !here.Datastore && s.AddressLost() {
		log.Warn("this host does not have its address, and waits for it or for a new one")
		if err := followAddress(ctx, s, key, log, true); err != nil || ctx.Err() != nil {
			return err
		}
	}
	w := &agentWiring{s: s, key: key, roster: roster, reg: prometheus.NewRegistry(), log: log.With("host", s.Host)}
	if err := w.wireServer(ctx); err != nil {
		return err
	}
	s = w.s
	follower, datastore := newSettingsFollower(s, roster.Names(), w.log), newDatastoreDisk(s)
	w.addService(follower.Run)
	o := agent.Options{
		Config: s.Agent, Host: s.Host, Key: key, Roster: s.HostList(), RootKey: authority.PublicRootKey(s),
		Software: version.This().String(), Log: w.log, Registry: w.reg,

		Settings:     follower,
		Probes:       w.wireProbes(datastore),
		Etcd:         w.wireEtcd(ctx, follower),
		K3s:          w.wireK3s(datastore),
		Maintenance:  w.wireMaintenance(),
		Certificates: w.wireCertificates(),
		Notify:       w.wireNotify(),
		Calls:        w.wireCalls(),
		Incidents:    agent.IncidentOptions{Policy: s.Policy(), Limits: follower.Limits, Units: listIncidentUnits(s)},
	}
	w.wireAddress()
	for _, wire := range append([]AgentPart{w.wireBackups, w.wireEndpoint}, extra...) {
		if err := wire(&o); err != nil {
			return err
		}
	}
	a, err := agent.New(o)
	if err != nil {
		return err
	}
	w.reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), version.This().Metric())
	agent.ReleaseCode()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return a.Run(ctx) })
	for _, run := range w.services {
		group.Go(func() error { return run(ctx) })
	}
	if err := group.Wait(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// newDatastoreDisk tells the disk probes where the datastore is. If somebody else runs etcd, only agent.dir says that.
func newDatastoreDisk(s settings.Settings) *disk.Datastore {
	d := &disk.Datastore{Root: "/", AgentDir: s.Agent.Dir}
	if s.Distro().MovesVotes {
		isDefault := s.Agent.Dir == filepath.Join(s.Data, "agent") || s.Agent.Dir == filepath.Join(s.K3s.DataDir, "suffrage")
		d.Dir, d.KeepAgentDir = s.Member.DataDir, !isDefault
	}
	return d
}

// openOperation reads the journal. It returns nil if no operation is open.
func openOperation(ctx context.Context, s settings.Settings) (*membership.Operation, error) {
	f, err := fleet.New(s.Refreshed(), nil, nil, nil)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	open, _, err := f.Lease.Open(ctx)
	return open, err
}

// openOperationAndMark also reads the mark of the incoming host, from etcd and from its Node.
func openOperationAndMark(ctx context.Context, s settings.Settings) (open *membership.Operation, incoming membership.Mark, err error) {
	f, err := fleet.New(s.Refreshed(), nil, nil, nil)
	if err != nil {
		return nil, incoming, err
	}
	defer f.Close()
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	readMarks := fleet.Begin(func() (kube.Look, error) { return fleet.ReadMarks(ctx, f.KV, f.Nodes) })
	open, _, err = f.Lease.Open(ctx)
	look, marksErr := readMarks()
	if err != nil || open == nil {
		return nil, incoming, err
	}
	return open, look.Marks[open.In], marksErr
}

// heldSnapshots are those of the open operation and of the running rollout: they are not pruned.
func heldSnapshots(ctx context.Context, s settings.Settings) ([]string, error) {
	open, err := openOperation(ctx, s)
	if err != nil {
		return nil, err
	}
	last, err := lastRollout(ctx, s)
	if err != nil {
		return nil, err
	}
	var ids []string
	if open != nil {
		ids = append(ids, open.ID)
	}
	if last != nil && last.State == rollout.Running {
		ids = append(ids, last.ID)
	}
	return host.Held(s.Snapshots.Dir, ids...)
}

// lastRollout returns the newest rollout, or nil if there never was one.
func lastRollout(ctx context.Context, s settings.Settings) (*rollout.Rollout, error) {
	f, err := fleet.New(s.Refreshed(), nil, nil, nil)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it has only read
	return f.Rollout(ctx)
}

// certificateRenewer renews this host's certificate if it is time.
func certificateRenewer(s settings.Settings, key *identity.Key) func(context.Context) (bool, error) {
	r := admission.Renewal{Host: s.Host, Key: key, Fleet: s.HostList(), Dir: s.Dir, Kept: standby.Kept(s.Data)}
	if s.Distro().Embedded {
		r.NeedsToken = (&authority.TokenKeeper{Settings: s, Key: key}).NeedsCA
	}
	return func(ctx context.Context) (bool, error) {
		renews, err := r.Renew(ctx, time.Now())
		return renews, errors.Join(err, r.Datastore(time.Now()))
	}
}

// errMoved ends the agent of a host that has a new address. It starts again there.
var errMoved = errors.New("this host has a new address: the agent ends, and starts again there")

// addressLossDelay is how long an address has to be gone before a host follows its new one. A VPN may take as long to come
// up after a boot.
const addressLossDelay = 2 * time.Minute

// pollInterval is the time between two looks at this host's addresses.
const pollInterval = 5 * time.Second

// followAddress waits until this host's address has been gone for a while, tells the authority the new one, and then
// gives errMoved. A host with a vote does not move by itself: its owner is told. back: it returns nil as soon as the
// address is there.
func followAddress(ctx context.Context, s settings.Settings, key *identity.Key, log *slog.Logger, back bool) error {
	if s.Agent.Listen != "" {
		return nil // the owner has chosen
	}
	gone, said := time.Time{}, ""
	for {
		switch homeless := s.AddressLost(); {
		case !homeless && back:
			return nil
		case !homeless:
			gone = time.Time{}
		case gone.IsZero():
			gone = time.Now()
		case time.Since(gone) >= addressLossDelay:
			err := readdress.MoveStandby(ctx, s, key)
			if err == nil {
				return errMoved
			}
			if said != err.Error() {
				said = err.Error()
				log.Warn("this host's address is gone", "err", err)
			}
		}
		if !poll.Sleep(ctx, pollInterval) {
			return nil
		}
	}
}

// waitWhileRemoved holds back the agent and the controller of a host that was taken out of its fleet, until the host
// is in it again. stopped: the process was told to stop.
func waitWhileRemoved(ctx context.Context, path string, log *slog.Logger) (stopped bool) {
	said := false
	for {
		s, err := settings.Load(path)
		if err != nil {
			return false // the start itself says what is wrong
		}
		key, err := identity.LoadKey(s.KeyFile())
		if err != nil {
			return false
		}
		out := s.HostList().Listed(s.Host, key)
		if out == nil {
			return false
		}
		if !said {
			log.With("host", s.Host).Warn("this host does nothing until it is in a fleet again", "err", out)
			said = true
		}
		if !poll.Sleep(ctx, 5*time.Second) {
			return true
		}
	}
}
