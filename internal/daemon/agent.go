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
	"suffrage/internal/host/container"
	"suffrage/internal/host/disk"
	"suffrage/internal/host/power"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/readdress"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/fleetlock"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/membership/kube"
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
	reg, log := prometheus.NewRegistry(), log.With("host", s.Host)
	server, err := newServer(ctx, s, log)
	if err != nil {
		return err
	}
	follower := newSettingsFollower(s, log)
	if server != nil {
		server = refreshingServer{server, follower}
	}
	nodeKeeper := newNodeKeeper(s, log)
	if server != nil && s.Distro().Embedded {
		server = nodeKeepingServer{server, nodeKeeper}
	}
	backups, keeper, err := newBackups(s, key, roster, reg, log)
	if err != nil {
		return err
	}
	o := agent.Options{
		Config: s.Agent, Host: s.Host, Key: key, Roster: s.HostList(), RootKey: authority.PublicRootKey(s), Settings: follower,
		Software: version.This().String(), Log: log, Registry: reg, Server: server, Reboot: stopper{s, log}.rebooter(host.Reboot), Run: stopper{s, log}.runProgram, Ran: programRan, Standing: s.Standing, Certificates: watchedCertificates(s), Renew: certificateRenewer(s, key),
	}
	o.Datastore = newDatastoreDisk(s)
	var k3sLoops []func(context.Context)
	if server != nil {
		o.EtcdStart = func() any { return fleet.LastEtcdStart(s) }
		o.Lacks = machine.NewStandby(s, roster).Lacks
		if s.Distro().OwnMember && host.SystemdUnit.MatchString(s.Agent.Unit) { // K3s has its own check for crashes
			o.Restarts = host.Systemd{Name: s.Agent.Unit}.Restarts
		}
		if s.Distro().Embedded && host.SystemdUnit.MatchString(s.Agent.Unit) {
			here := machine.NewStandby(s, roster)
			o.K3s, o.K3sStarted = here.K3sVersion(), here.K3sStarted
			o.K3sSettings = func(ctx context.Context) (host.Settings, error) {
				given, err := here.K3sServerSettings(ctx)
				if err == nil {
					o.Datastore.Follow(standby.K3sEtcdDirs(given, s.K3s.DataDir))
				}
				return given, err
			}
			added := &additionsKeeper{s: s, log: log}
			stranded := &strandedWatcher{host: s.Host, agent: localK3sAgent{s}, log: log}
			k3sLoops = append(k3sLoops, added.Run, stranded.Run)
			o.K3sProblems = append(newCrashChecks(s), added.Problems, stranded.Problems)
			o.K3sBundle, o.DatabaseSize = here.K3sBundle, s.DatabaseSize
			o.K3sProblems = append(o.K3sProblems, hostcheck.UnitConditions{Host: here}.Problems)
			o.OpenOperation = func(ctx context.Context) (*membership.Operation, membership.Mark, error) {
				return openOperationAndMark(ctx, s)
			}
		}
	}
	var warm warmState
	o.Delegate = routeCalls(s, log, &warm)
	o.Backups, o.Records = backups, s.RecordsDir()
	if container.Inside() {
		o.Machine = container.Here
	}
	if keeper != nil {
		o.Snapshots = keeper.State
	}
	leads, err := newEndpoint(s, key, roster, reg, log)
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
	notifier := newNotifier(s, key, s.Agent.Dir, log)
	o.Notify = func() any { return notifier.Status() }
	o.LacksNotifyURL = func() bool { return len(notifier.Status()) == 0 }
	o.Heartbeat = func(ctx context.Context) (bool, error) { return sendHeartbeat(ctx, s) }
	heir := newHeir(s, key, log)
	o.Inheritance = func(ctx context.Context, to string) (any, error) { return heir.Give(ctx, to) }
	for _, add := range extra {
		if err := add(&o); err != nil {
			return err
		}
	}
	a, err := agent.New(o)
	if err != nil {
		return err
	}
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	agent.ReleaseCode()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return a.Run(ctx) })
	group.Go(func() error { return follower.Run(ctx) })
	group.Go(func() error { return notifier.Run(ctx) })
	group.Go(func() error { nodeKeeper.Run(ctx); return nil })
	group.Go(func() error { return followAddress(ctx, s, key, log, false) })
	group.Go(func() error { followAuthority(ctx, s, log); return nil })
	if server != nil { // only then can this host get a vote
		group.Go(func() error { heir.Run(ctx); return nil })
		group.Go(func() error { stopWhenReplaced(ctx, s, key, log); return nil })
	}
	if self, _ := roster.ByName(s.Host); s.Distro().MovesVotes { // otherwise there is no mode active
		group.Go(func() error { repairWhenFull(ctx, s, self, log); return nil })
	}
	if s.Distro().Embedded {
		group.Go(func() error { warm.run(ctx, s); return nil })
	}
	for _, run := range k3sLoops {
		group.Go(func() error { run(ctx); return nil })
	}
	if keeper != nil {
		group.Go(func() error { return keeper.Run(ctx) })
	}
	if backups.Worker != nil {
		group.Go(func() error { return backups.Worker.Run(ctx) })
	}
	handOver := func() {
		if len(s.Etcd.Endpoints) > 0 && !s.LacksEtcdCertificates() {
			action.HandOverLeader(ctx, s.Path, log)
		}
	}
	group.Go(func() error { shutdown.Run(ctx, handOver); return nil })
	group.Go(func() error { sleep.Run(ctx, handOver); return nil })
	if leads != nil {
		group.Go(func() error { return leads.Run(ctx) })
	}
	if s.Agent.Fleetlock != "" {
		group.Go(func() error {
			return fleetlock.Run(ctx, s.Agent.Fleetlock, fleetlock.Handler(FleetLock{s.Path, log}, log))
		})
	}
	group.Go(func() error { // suffrage-address may not read K3s's settings
		if text := machine.NewStandby(s, roster).NodeIPWarning(ctx); text != "" {
			log.Warn(text)
		}
		return nil
	})
	if s.Endpoint.Kubernetes != "" {
		group.Go(func() error { return forwardKubernetes(ctx, s, log) })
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

// heldSnapshots are those of the open operation: they are not pruned.
func heldSnapshots(ctx context.Context, s settings.Settings) ([]string, error) {
	open, err := openOperation(ctx, s)
	if err != nil {
		return nil, err
	}
	if open == nil {
		return host.Held(s.Snapshots.Dir)
	}
	return host.Held(s.Snapshots.Dir, open.ID)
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
