package daemon

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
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
)

// A service reads its settings when it starts. To apply new ones it ends, and systemd starts it again. A rollout
// asks the agent for that. The controller has no socket on its host, so it follows a file that the agent writes.

var errNewSettings = errors.New("the settings changed: this service ends, and starts again with the new ones")

const (
	// copyInterval is the time between two reads of the shared settings, each on new connections. Only a host that
	// was away needs them: `config set` notifies all agents, and an ordered start of Suffrage's etcd reads them first.
	copyInterval = 5 * time.Minute
	// copyRetry is the longest time from a failed read to the next.
	copyRetry = time.Minute
	// reloadDelay lets the answer leave before the agent ends.
	reloadDelay = 200 * time.Millisecond
)

// settingsFollower keeps the host's copy of the shared settings, and reports what a restart would change. It
// also applies agent.expose_metrics, which needs no restart.
type settingsFollower struct {
	started settings.Settings
	log     *slog.Logger
	facts   atomic.Pointer[fitness.SettingsFacts]
	reload  chan struct{}
	metrics *metricsServer
	copying sync.Mutex // held from the read to the write, so that an older read never wins
}

func newSettingsFollower(s settings.Settings, log *slog.Logger) *settingsFollower {
	f := &settingsFollower{started: s, log: log, reload: make(chan struct{}, 1), metrics: newMetricsServer(s, log)}
	f.facts.Store(clipFacts(s.Facts(s)))
	return f
}

// Run returns errNewSettings after a Reload.
func (f *settingsFollower) Run(ctx context.Context) error {
	if err := writeApplied(f.started); err != nil {
		f.log.Warn("the controller will not follow changed settings", "err", err)
	}
	defer f.metrics.Close()
	ctx, cancel := context.WithCancel(ctx)
	var copying sync.WaitGroup
	defer copying.Wait()
	defer cancel()
	copying.Go(func() { keepCopy(ctx, copyInterval, f.log, f.Refresh) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-f.reload:
			poll.Sleep(ctx, reloadDelay)
			return errNewSettings
		case <-time.After(pollInterval):
			_, _ = f.read() // the facts have the error
		}
	}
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

// read reads the settings as the next start would, and updates the facts and the metrics server.
func (f *settingsFollower) read() (settings.Settings, error) {
	s, err := settings.Read(f.started.Path)
	if err != nil {
		facts := f.started.Facts(f.started)
		err = fmt.Errorf("its services cannot start again: %s", text.Line(err.Error()))
		facts.Problems = append(facts.Problems, err.Error())
		f.facts.Store(clipFacts(facts))
		return s, err
	}
	facts := s.Facts(f.started)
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
	if err == nil && task != string(membership.RestartEtcd) {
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

// followSettings returns errNewSettings when the controller has to restart.
func followSettings(ctx context.Context, f *fleet.Client, log *slog.Logger) error {
	if !f.Settings.Agentless() {
		return followAgent(ctx, f.Settings, func(settings.Settings) bool { return true })
	}
	// Without agents there is no rollout. A controller that restarts disturbs no client of etcd.
	ctx, restart := context.WithCancelCause(ctx)
	defer restart(nil)
	keepCopy(ctx, 2*pollInterval, log, func(ctx context.Context) error {
		if err := f.CopySettings(ctx); err != nil {
			return err
		}
		s, err := settings.Read(f.Settings.Path)
		if err == nil && digestOf(s) != digestOf(f.Settings) {
			restart(errNewSettings)
		}
		return err
	})
	if context.Cause(ctx) == errNewSettings {
		return errNewSettings
	}
	return nil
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
