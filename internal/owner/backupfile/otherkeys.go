package backupfile

import (
	"context"
	"slices"
	"sync"

	"suffrage/internal/base/advice"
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

// AdviseKey returns the next steps for a host without a backup key. If another host has one, the owner must not make a second.
func AdviseKey(ctx context.Context, s settings.Settings) advice.Text {
	return adviseKey(OtherHostsWithKeys(ctx, s.Path))
}

func adviseKey(hostsWithKeys []string) advice.Text {
	add := advice.Sudo("suffrage snapshot key --add age1…")
	if len(hostsWithKeys) == 0 {
		return advice.Textf("\n  → To make a key pair: %s\n  → If you have one: %s", advice.Sudo("suffrage snapshot key --new"), add)
	}
	return advice.Textf("\n  → To see the fleet's key, %s\n  → To add it here: %s",
		advice.Sudo("suffrage snapshot key").On(hostsWithKeys[0]), add)
}

func errNoKey(ctx context.Context, s settings.Settings) error {
	return advice.Errorf("%s has no public key to encrypt a bundle for%s", s.Host, AdviseKey(ctx, s))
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
