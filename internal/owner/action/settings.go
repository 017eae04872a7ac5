package action

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/view"
	"suffrage/membership/etcd"
)

// ChangeSettings changes shared settings in one write, and has all agents copy them. It restarts nothing.
// The change is the result of ForFleet.
func ChangeSettings(ctx context.Context, f *fleet.Client, actor Actor, change settings.Change) (r view.SettingsChanged, err error) {
	var refused error
	call, cancel := f.WithTimeout(ctx)
	err = etcd.UpdateSettings(call, f.KV, actor.historyEntry(""), func(values map[string]string) error {
		r, refused = applySettings(call, f, change, values)
		return refused
	})
	cancel()
	switch {
	case refused != nil:
		return r, config.Invalid(fmt.Errorf("nothing was changed: %w", refused))
	case errors.Is(err, rpctypes.ErrNoSpace):
		return r, advice.Errorf("nothing was changed, because etcd's database is full: run %s, or to change one host, run there: %s",
			advice.Run("suffrage db repair"), change.LocalCommand().There())
	case err != nil:
		return r, f.ExplainWrite(err)
	}
	r.Hosts = notifyAgents(ctx, f)
	return r, nil
}

// PreviewSettings is ChangeSettings without the write.
func PreviewSettings(ctx context.Context, f *fleet.Client, change settings.Change) (r view.SettingsChanged, err error) {
	stored, err := f.SharedSettings(ctx)
	if err != nil {
		return r, err
	}
	values := map[string]string{}
	maps.Copy(values, stored.Values)
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	if r, err = applySettings(ctx, f, change, values); err != nil {
		return r, config.Invalid(fmt.Errorf("it would be refused: %w", err))
	}
	return r, nil
}

// applySettings changes the values, or says why the fleet cannot have them.
func applySettings(ctx context.Context, f *fleet.Client, change settings.Change, values map[string]string) (view.SettingsChanged, error) {
	old := maps.Clone(values)
	err := change.ApplyShared(f.Settings.Distro(), values)
	if err == nil && values[settings.KeyQuota] != old[settings.KeyQuota] {
		err = f.Usage(ctx).CheckQuota(values)
	}
	return view.SettingsChanged{Set: change.Set, Unset: change.Unset, Changed: !maps.Equal(old, values)}, err
}

// notifyAgents has each agent copy the shared settings now. One that misses this does it within five minutes.
func notifyAgents(ctx context.Context, f *fleet.Client) []view.HostSettings {
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	defer f.Progress.IfSlow("Waiting for the agents")()
	roster := slices.Clone(f.Roster().Hosts())
	hosts := make([]view.HostSettings, len(roster))
	var all sync.WaitGroup
	for i, h := range roster {
		all.Go(func() {
			facts, err := f.Agents.RefreshSettings(ctx, h.Name)
			hosts[i] = view.HostSettings{Host: h.Name, Settings: facts}
			if err != nil {
				hosts[i].Error = err.Error()
			}
		})
	}
	all.Wait()
	return hosts
}
