package daemon

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/membership/rollout"
)

// Limits apply while the services run. A service reads its other settings when it starts. To apply new ones it ends,
// and systemd starts it again. It does so by itself for shared settings, and for all others when a rollout asks the
// agent. The controller has no socket on its host, so it follows a file that the agent writes.

var errNewSettings = errors.New("the settings changed: this service ends, and starts again with the new ones")

const (
	// copyInterval is the time between two reads of the shared settings, each on new connections. Only a host that
	// was away needs them: `config set` notifies all agents, and an ordered start of Suffrage's etcd reads them first.
	copyInterval = 5 * time.Minute
	// copyRetry is the longest time from a failed read to the next.
	copyRetry = time.Minute
	// reloadDelay lets the answer leave before the agent ends.
	reloadDelay = 200 * time.Millisecond
	// firstTurn is the shortest time until an agent restarts by itself. Further changes, or a rollout, may follow at once.
	firstTurn = 15 * time.Second
	// The agents restart in turns, because each may carry the connections of its host's K3s to etcd.
	turnLength, turns = 5 * time.Second, 6
)

// settingsFollower keeps the host's copy of the shared settings, and reports what a restart would change. It
// also applies the limits and agent.expose_metrics, which need no restart.
type settingsFollower struct {
	started settings.Settings
	log     *slog.Logger
	// turn is how long the agent waits before it restarts by itself.
	turn time.Duration
	// isFleetBusy reports whether an operation or a rollout is under way.
	isFleetBusy func(context.Context) bool

	facts   atomic.Pointer[fitness.SettingsFacts]
	limits  atomic.Pointer[fitness.Limits]
	orders  atomic.Int32 // those that the host's server is carrying out
	reload  chan struct{}
	metrics *metricsServer
	copying sync.Mutex // held from the read of etcd to the write, so that an older read never wins
	reading sync.Mutex // the same for a read of the files
}

func newSettingsFollower(s settings.Settings, hosts []string, log *slog.Logger) *settingsFollower {
	f := &settingsFollower{started: s, log: log, reload: make(chan struct{}, 1), metrics: newMetricsServer(s, log),
		turn:        firstTurn + turnLength*time.Duration(max(0, slices.Index(hosts, s.Host))%turns),
		isFleetBusy: func(ctx context.Context) bool { return isFleetBusy(ctx, s) }}
	f.facts.Store(clipFacts(s.Facts(s)))
	f.limits.Store(&s.Controller.Limits)
	return f
}

// Run returns errNewSettings after a Reload, or when a shared setting that the agent reads has changed.
func (f *settingsFollower) Run(ctx context.Context) error {
	if err := errors.Join(writeApplied(f.started), f.started.SaveLimitHistory(time.Now())); err != nil {
		f.log.Warn("the controller will not follow changed settings", "err", err)
	}
	defer f.metrics.Close()
	ctx, cancel := context.WithCancel(ctx)
	var copying sync.WaitGroup
	defer copying.Wait()
	defer cancel()
	copying.Go(func() { keepCopy(ctx, copyInterval, f.log, f.Refresh) })
	return f.followFiles(ctx)
}

// followFiles reads the settings until the agent has to restart, or the context ends.
func (f *settingsFollower) followFiles(ctx context.Context) error {
	for waited := time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-f.reload:
			poll.Sleep(ctx, reloadDelay)
			return errNewSettings
		case <-time.After(pollInterval):
		}
		switch s, err := f.read(); { // the facts have the error
		case err != nil || !s.ChangesSince(f.started).IsDue(settings.RestartsAgent):
			waited = 0
		case waited < f.turn:
			waited += pollInterval
		case f.isFleetBusy(ctx) || f.orders.Load() > 0:
			waited = 0 // otherwise all agents would restart together when that ends
		default:
			return errNewSettings
		}
	}
}

// isFleetBusy reports whether an operation or a rollout is known to be under way. Both need the voters' agents. A K3s
// agent cannot read etcd, and waits only for its own orders.
func isFleetBusy(ctx context.Context, s settings.Settings) bool {
	if open, err := openOperation(ctx, s); err == nil && open != nil {
		return true
	}
	last, err := lastRollout(ctx, s)
	return err == nil && last != nil && last.State == rollout.Running
}

// keepCopy calls refresh until the context ends. It logs each new error.
func keepCopy(ctx context.Context, every time.Duration, log *slog.Logger, refresh func(context.Context) error) {
	for said := ""; ; {
		pause := min(every, copyRetry)
		if err := refresh(ctx); err == nil {
			said, pause = "", every
		} else if ctx.Err() == nil && err.Error() != said {
			said = err.Error()
			log.Info("using this host's copy of the shared settings", "err", err)
		}
		if !poll.Sleep(ctx, pause) {
			return
		}
	}
}

func (f *settingsFollower) Facts() *fitness.SettingsFacts { return f.facts.Load() }

func (f *settingsFollower) Limits() fitness.Limits { return *f.limits.Load() }

// read reads the settings as the next start would, and updates the facts, the limits and the metrics server.
func (f *settingsFollower) read() (settings.Settings, error) {
	f.reading.Lock()
	defer f.reading.Unlock()
	s, err := settings.Read(f.started.Path)
	if err != nil {
		facts := f.started.Facts(f.started)
		err = fmt.Errorf("its services cannot start again: %s", text.Line(err.Error()))
		facts.Problems = append(facts.Problems, err.Error())
		f.facts.Store(clipFacts(facts))
		return s, err
	}
	facts := s.Facts(f.started)
	f.limits.Store(&s.Controller.Limits)
	if err := s.SaveLimitHistory(time.Now()); err != nil {
		facts.Problems = append(facts.Problems, "it cannot record when its limits change, so no vote moves for a new one: "+err.Error())
	}
	if err := f.metrics.Apply(s); err != nil {
		facts.Problems = append(facts.Problems, err.Error())
	}
	f.facts.Store(clipFacts(facts))
	return s, nil
}

// clipFacts keeps a long text from making the whole report invalid.
func clipFacts(f *fitness.SettingsFacts) *fitness.SettingsFacts {
	for i, p := range f.Problems {
		f.Problems[i] = text.Clip(p, agent.MaxSettingsText/4)
	}
	for _, values := range []map[string]string{f.Own, f.Granted} {
		for key, value := range values {
			values[key] = text.Cut(value, agent.MaxSettingsText)
		}
	}
	return f
}

func (f *settingsFollower) Refresh(ctx context.Context) error {
	if len(f.started.Refreshed().Etcd.Endpoints) == 0 {
		return errors.New("etcd.endpoints are not set")
	}
	f.copying.Lock()
	defer f.copying.Unlock()
	client, err := fleet.OpenOrDelegate(f.started.Path, nil)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.CopySettings(ctx); err != nil {
		return err
	}
	_, err = f.read()
	return err
}

func (f *settingsFollower) Reload(ctx context.Context, downtime string) error {
	task, err := fleet.DowntimeTask(ctx, f.started, downtime)
	if err == nil && task != string(rollout.RestartEtcd) {
		err = fmt.Errorf("etcd does not say that %s is to restart: it is in maintenance for something else", f.started.Host)
	}
	if err != nil {
		return err
	}
	s, err := f.read()
	if err != nil || digestOf(s) == digestOf(f.started) {
		return err
	}
	// The controller ends first. So it is gone before the rollout, which it may lead, takes its next step.
	if err := writeApplied(s); err != nil {
		return err
	}
	select {
	case f.reload <- struct{}{}:
	default:
	}
	return nil
}

// refreshingServer updates the copy before etcd starts, so that a new member has the fleet's quota and timing.
type refreshingServer struct {
	agent.Server
	settings *settingsFollower
}

func (s refreshingServer) Order(ctx context.Context, o host.Order) host.Result {
	s.settings.orders.Add(1)
	defer s.settings.orders.Add(-1)
	if started := s.settings.started; started.Distro().OwnMember && (o.Verb == membership.StartMember || o.Verb == membership.Restart) {
		refresh, cancel := started.WithEtcdTimeout(ctx)
		_ = s.settings.Refresh(refresh) // the old copy serves
		cancel()
		if _, err := s.settings.read(); err != nil {
			return host.Refuse(host.BadOrder, "%v", err)
		}
	}
	return s.Server.Order(ctx, o)
}

// appliedFile has the digest of the settings that the agent runs with.
func appliedFile(s settings.Settings) string { return s.SharedFile() + ".applied" }

func digestOf(s settings.Settings) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", s.StartValues())))
}

func writeApplied(s settings.Settings) error {
	path, digest := appliedFile(s), digestOf(s)
	if old, _ := config.ReadFile(path); string(old) == digest {
		return nil
	}
	if err := durable.MkdirPublic(filepath.Dir(path)); err != nil {
		return err
	}
	return durable.WriteFile(path, []byte(digest), 0o644)
}

// followAgent returns errNewSettings once the agent has other settings, a restart would give the same, and they
// matter to this service.
func followAgent(ctx context.Context, started settings.Settings, matter func(settings.Settings) bool) error {
	own := digestOf(started)
	for poll.Sleep(ctx, time.Second) {
		applied, err := config.ReadFile(appliedFile(started))
		if err != nil || string(applied) == own {
			continue
		}
		s, err := settings.Read(started.Path)
		if err != nil || digestOf(s) != string(applied) {
			continue
		}
		if matter(s) {
			return errNewSettings
		}
		own = string(applied)
	}
	return nil
}
