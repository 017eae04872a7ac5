package backupfile

import (
	"context"
	"slices"
	"sync"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/agent"
	"suffrage/membership/control"
)

// OtherHostsWithKeys returns the other hosts whose agents report a backup key. It returns none if it cannot ask them.
func OtherHostsWithKeys(ctx context.Context, path string) []string {
	s, key, roster, err := settings.LoadHost(path)
	if err != nil {
		return nil
	}
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	ctx, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	return selectHostsWithKeys(ctx, agents, slices.DeleteFunc(slices.Clone(roster.Names()), func(name string) bool { return name == s.Host }))
}

func selectHostsWithKeys(ctx context.Context, agents control.Agents, hosts []string) []string {
	found := make([]string, len(hosts))
	var asked sync.WaitGroup
	for i, name := range hosts {
		asked.Go(func() {
			if r, err := agents.Pull(ctx, name, 0); err == nil && r.Facts.Backup != nil && r.Facts.Backup.HasKey {
				found[i] = name
			}
		})
	}
	asked.Wait()
	return slices.DeleteFunc(found, func(name string) bool { return name == "" })
}
