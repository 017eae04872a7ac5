package daemon

import (
	"context"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	etcdversion "go.etcd.io/etcd/api/v3/version"

	"suffrage/fitness"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/host/disk"
	"suffrage/internal/host/power"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/fleetlock"
	"suffrage/membership"
	"suffrage/membership/host"
)

// agentWiring builds the parts of an agent. Each wire method makes the options of one job, and adds the
// background work of that job.
type agentWiring struct {
	s      settings.Settings
	key    *identity.Key
	roster *identity.Roster
	reg    *prometheus.Registry
	log    *slog.Logger
	server agent.Server // nil if the agent controls none; this host then cannot get a vote

	services []func(context.Context) error
}

// addService adds work that runs beside the agent. Its error ends the agent.
func (w *agentWiring) addService(run func(context.Context) error) {
	w.services = append(w.services, run)
}

// addTask is addService for work that cannot fail.
func (w *agentWiring) addTask(run func(context.Context)) {
	w.addService(func(ctx context.Context) error { run(ctx); return nil })
}

// wireServer opens this host's server. If K3s was uninstalled, it may also change the agent's folder in the settings.
func (w *agentWiring) wireServer(ctx context.Context) (err error) {
	var problem *fitness.K3sProblem
	if w.s.Distro().Embedded {
		here := machine.NewStandby(w.s, w.roster)
		problem, err = here.FindUninstall(ctx)
		if err != nil {
			return err
		}
		w.addService(func(ctx context.Context) error { return watchK3sInstallation(ctx, here, problem) })
	}
	if problem == nil {
		w.server, err = newServer(ctx, w.s, w.log)
		return err
	}

	w.log.Warn("this agent takes no orders: "+problem.Text, "next", problem.Next)
	w.server = uninstalledServer{*problem}
	if !durable.Exists(w.s.Agent.Dir) { // it is usually among K3s's data
		w.s.Agent.Dir = filepath.Join(w.s.Data, "agent")
	}
	return nil
}

// kubeletHealth is where a kubelet answers without TLS. K3s runs it in its own process.
const kubeletHealth = "http://127.0.0.1:10248"

func (w *agentWiring) wireProbes(datastore *disk.Datastore) agent.ProbeOptions {
	o := agent.ProbeOptions{Datastore: datastore}
	if w.s.Distro().Embedded {
		o.Kubelet = kubeletHealth
	}
	if container.Inside() {
		o.Machine = container.Here
	}
	return o
}

func (w *agentWiring) wireEtcd(ctx context.Context, follower *settingsFollower) agent.EtcdOptions {
	s := w.s
	nodeKeeper := newNodeKeeper(s, w.log)
	w.addTask(nodeKeeper.Run)
	if self, _ := w.roster.ByName(s.Host); s.Distro().MovesVotes { // otherwise there is no mode active
		w.addTask(func(ctx context.Context) { repairWhenFull(ctx, s, self, w.log) })
	}
	o := agent.EtcdOptions{Standing: s.Standing}
	o.ConfirmsReplacement = func(ctx context.Context, roster *identity.Roster, r identity.Replacement) bool {
		return fleet.ConfirmsReplacement(ctx, s.Refreshed(), roster, r)
	}
	if !s.Distro().OwnMember {
		o.PrepareHold = holder{s, newLeaseReader(ctx, s).Lease}.Prepare
	}
	if w.server == nil {
		return o
	}
	w.addTask(func(ctx context.Context) { stopWhenReplaced(ctx, s, w.key, w.log) })
	o.Server = refreshingServer{w.server, follower}
	if s.Distro().Embedded {
		syncer := newK3sFileSyncer(o.Server, s.K3s, w.log)
		w.addTask(syncer.Run)
		o.Server = nodeKeepingServer{syncer, nodeKeeper}
	}
	o.LastStart = func() any { return fleet.LastEtcdStart(s) }
	o.Lacks = machine.NewStandby(s, w.roster).Lacks
	if s.Distro().OwnMember {
		o.Version = etcdversion.Version
	}
	if s.Distro().OwnMember && host.SystemdUnit.MatchString(s.Agent.Unit) { // K3s has its own check for crashes
		o.Restarts = host.Systemd{Name: s.Agent.Unit}.Restarts
	}
	return o
}

func (w *agentWiring) wireK3s(datastore *disk.Datastore) agent.K3sOptions {
	s := w.s
	if s.Distro().Embedded {
		w.addTask(func(ctx context.Context) {
			installMarkPolicy(ctx, func(ctx context.Context) error { return authority.InstallMarkPolicy(ctx, s.Refreshed()) }, w.log)
		})
	}
	if w.server == nil || !s.Distro().Embedded || !host.SystemdUnit.MatchString(s.Agent.Unit) {
		return agent.K3sOptions{}
	}
	here := machine.NewStandby(s, w.roster)
	if !container.Inside() {
		w.addTask(refusalLogger{localFencedK3s{s, here}, writeToUnitJournal, w.log}.Run)
	}
	return agent.K3sOptions{
		Version: here.K3sVersion(), Started: here.K3sStarted, Bundle: here.K3sBundle, DatabaseSize: s.DatabaseSize,
		Problems: w.wireK3sChecks(here),
		Settings: func(ctx context.Context) (k3sconfig.Settings, error) {
			given, err := here.K3sServerSettings(ctx)
			if err == nil {
				datastore.Follow(standby.K3sEtcdDirs(given, s.K3s.DataDir))
			}
			return given, err
		},
		OpenOperation: func(ctx context.Context) (*membership.Operation, membership.Mark, error) {
			return openOperationAndMark(ctx, s)
		},
	}
}

// wireK3sChecks returns the checks for K3s's problems, and adds the tasks that some of them report on.
func (w *agentWiring) wireK3sChecks(here standby.Host) []agent.K3sCheck {
	if server, isUninstalled := w.server.(uninstalledServer); isUninstalled {
		return []agent.K3sCheck{server.Problems}
	}

	s := w.s
	added := &additionsKeeper{s: s, log: w.log}
	stranded := &strandedWatcher{host: s.Host, agent: localK3sAgent{s}, log: w.log}
	w.addTask(added.Run)
	w.addTask(stranded.Run)
	off := &offWatcher{units: here}
	follower := unitFollower{here: here, log: w.log}
	w.addTask(follower.Run)
	logged := func(check agent.K3sCheck) agent.K3sCheck {
		return (&problemLogger{check: check, running: here.FindRunningUnit, write: writeToUnitJournal, log: w.log}).Problems
	}
	return append(newCrashChecks(s), off.Problems, added.Problems, stranded.Problems, logged(follower.Problems),
		logged(here.FindUnappliedChanges), hostcheck.UnitConditions{Host: here}.Problems)
}

func (w *agentWiring) wireMaintenance() agent.MaintenanceOptions {
	s := w.s
	const why = "etcd's leader moves to another host"
	shutdown := &power.Watcher{Event: power.Shutdown, Why: why, Log: w.log}
	sleep := &power.Watcher{Event: power.Sleep, Why: why, Log: w.log}
	for _, watcher := range []*power.Watcher{shutdown, sleep} {
		w.addTask(func(ctx context.Context) {
			watcher.Run(ctx, func(within time.Duration) {
				if len(s.Etcd.Endpoints) > 0 && !s.LacksEtcdCertificates() {
					action.HandOverLeaderWithin(ctx, s.Path, within, w.log)
				}
			})
		})
	}
	if s.Agent.Fleetlock != "" {
		w.addService(func(ctx context.Context) error {
			return fleetlock.Run(ctx, s.Agent.Fleetlock, fleetlock.Handler(FleetLock{s.Path, w.log}, w.log))
		})
	}
	return agent.MaintenanceOptions{
		Reboot: stopper{s, w.log}.rebooter(host.Reboot), Run: stopper{s, w.log}.runProgram, Ran: programRan,
		ShuttingDown: func() bool { return shutdown.Pending() || sleep.Pending() },
	}
}

func (w *agentWiring) wireCertificates() agent.CertificateOptions {
	w.addTask(func(ctx context.Context) { followAuthority(ctx, w.s, w.log) })
	return agent.CertificateOptions{Paths: watchedCertificates(w.s), Renew: certificateRenewer(w.s, w.key)}
}

func (w *agentWiring) wireNotify() agent.NotifyOptions {
	notifier := newNotifier(w.s, w.key, w.s.Agent.Dir, w.log)
	w.addService(notifier.Run)
	return agent.NotifyOptions{
		Status:    func() any { return notifier.Status() },
		LacksURL:  func() bool { return len(notifier.Status()) == 0 },
		Heartbeat: func(ctx context.Context) (bool, error) { return sendHeartbeat(ctx, w.s) },
	}
}

func (w *agentWiring) wireCalls() agent.CallOptions {
	var warm warmState
	if w.s.Distro().Embedded {
		w.addTask(func(ctx context.Context) { warm.run(ctx, w.s) })
	}
	heir := newHeir(w.s, w.key, w.log)
	if w.server != nil {
		w.addTask(heir.Run)
	}
	return agent.CallOptions{
		Delegate:    routeCalls(w.s, w.log, &warm),
		Inheritance: func(ctx context.Context, to string) (any, error) { return heir.Give(ctx, to) },
		Records:     w.s.RecordsDir(),
	}
}

func (w *agentWiring) wireAddress() {
	w.addService(func(ctx context.Context) error { return followAddress(ctx, w.s, w.key, w.log, false) })
	w.addTask(func(ctx context.Context) { // suffrage-address may not read K3s's settings
		if text := machine.NewStandby(w.s, w.roster).NodeIPWarning(ctx); text != "" {
			w.log.Warn(text)
		}
	})
}

func (w *agentWiring) wireBackups(o *agent.Options) error {
	backups, keeper, err := newBackups(w.s, w.key, w.roster, w.reg, w.log)
	if err != nil {
		return err
	}
	o.Backups = backups
	w.addTask(func(ctx context.Context) { keepK3sSealed(ctx, w.s, w.log) })
	if keeper != nil {
		o.Snapshots = keeper.State
		w.addService(keeper.Run)
	}
	if backups.Worker != nil {
		w.addService(backups.Worker.Run)
	}
	return nil
}

func (w *agentWiring) wireEndpoint(o *agent.Options) error {
	endpoint, err := newEndpoint(w.s, w.key, w.roster, w.reg, w.log)
	if err != nil {
		return err
	}
	if endpoint != nil {
		o.Endpoint = endpoint.Facts
		w.addService(endpoint.Run)
	}
	if w.s.Endpoint.Kubernetes != "" {
		w.addService(func(ctx context.Context) error { return forwardKubernetes(ctx, w.s, w.log) })
	}
	return nil
}
