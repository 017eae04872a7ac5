package daemon

import (
	"context"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"suffrage/internal/base/config"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership/control"
	"suffrage/membership/rollout"
)

const (
	// rereadInterval is the time between two reads of the controller's settings files.
	rereadInterval = 2 * time.Second
	// sharedInterval is the time between two reads of the shared settings by the leading controller.
	sharedInterval = 30 * time.Second
)

// controllerSettings applies changed settings to a controller. It reads the files beside the rounds, so that no round
// waits for a disk.
type controllerSettings struct {
	started settings.Settings
	// isBusy reports whether this controller leads an operation or a rollout.
	isBusy func() bool
	log    *slog.Logger
	limits atomic.Pointer[control.LimitHistory]
}

func newControllerSettings(s settings.Settings, isBusy func() bool, log *slog.Logger) *controllerSettings {
	c := &controllerSettings{started: s, isBusy: isBusy, log: log}
	c.limits.Store(new(s.LimitHistory(time.Now())))
	return c
}

func (c *controllerSettings) Limits() control.LimitHistory { return *c.limits.Load() }

// Run follows the limits. It returns errNewSettings when other settings have to apply.
func (c *controllerSettings) Run(ctx context.Context) error {
	for poll.Sleep(ctx, rereadInterval) {
		s, err := settings.Read(c.started.Path)
		if err != nil { // the agent reports that
			continue
		}
		if old := c.limits.Swap(new(s.LimitHistory(time.Now()))); old.Present != s.Controller.Limits {
			c.log.Info("using the changed limits")
		}
		if c.needsRestart(s) {
			return errNewSettings
		}
	}
	return nil
}

// needsRestart reports whether the controller has to start again for these settings. It waits for its agent if that
// reads a changed key too.
func (c *controllerSettings) needsRestart(s settings.Settings) bool {
	if digestOf(s) != digestOf(c.started) && (s.Agentless() || hasAgentApplied(s)) {
		return true
	}
	return s.ChangesSince(c.started).IsDue(settings.RestartsController) && !c.isBusy()
}

func hasAgentApplied(s settings.Settings) bool {
	applied, err := config.ReadFile(appliedFile(s))
	return err == nil && string(applied) == digestOf(s)
}

// isUnderWay reports whether a loop leads an operation or a rollout.
func isUnderWay(loop *control.Loop) bool {
	round, last := loop.Last(), loop.Rollout.Load()
	return round != nil && round.Inputs.Open != nil || last != nil && last.State == rollout.Running
}

// keepOwnCopy does the agent's part in a fleet without agents.
func keepOwnCopy(ctx context.Context, f *fleet.Client, log *slog.Logger) {
	keepCopy(ctx, 2*pollInterval, log, func(ctx context.Context) error {
		if err := f.CopySettings(ctx); err != nil {
			return err
		}
		s, err := settings.Read(f.Settings.Path)
		if err != nil {
			return err
		}
		return s.SaveLimitHistory(time.Now())
	})
}

// refreshOwnAgent has this host's agent copy the shared settings when they change. So the leading controller gets
// them within a minute, also if `config set` could not reach its host.
func refreshOwnAgent(ctx context.Context, f *fleet.Client) {
	var copied *fleet.StoredSettings
	for {
		stored, err := f.SharedSettings(ctx)
		if err == nil && (copied == nil || !maps.Equal(copied.Values, stored.Values)) {
			call, cancel := f.Limit(ctx)
			if _, err := f.Agents.RefreshSettings(call, f.Settings.Host); err == nil { // the rounds report a silent agent
				copied = &stored
			}
			cancel()
		}
		if !poll.Sleep(ctx, sharedInterval) {
			return
		}
	}
}
