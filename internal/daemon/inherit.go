package daemon

import (
	"context"
	"log/slog"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/inherit"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// newHeir returns this host's part in passing backup keys, the bucket and notification URLs on to new voters.
func newHeir(s settings.Settings, key *identity.Key, log *slog.Logger) *inherit.Heir {
	return &inherit.Heir{
		Files: machine.InheritFiles(s), Host: s.Host, Log: log,
		Snapshots: func() snapshots.Config {
			if now, err := settings.Read(s.Path); err == nil { // a new bucket needs no restart
				return now.Snapshots
			}
			return s.Snapshots
		},
		Fenced: func() bool { return host.Fenced(s.Data) != nil },
		Voters: func(ctx context.Context) ([]string, error) { return voterHosts(ctx, s.Refreshed()) },
		Ask: func(ctx context.Context, name string) (v inherit.Values, err error) {
			roster, err := s.HostList().Load()
			if err != nil {
				return v, err
			}
			agents := agent.NewClient(key, func() *identity.Roster { return roster })
			defer agents.Close()
			err = agents.Inheritance(ctx, name, &v)
			return v, err
		},
	}
}

func voterHosts(ctx context.Context, s settings.Settings) ([]string, error) {
	roster, err := s.HostList().Load()
	if err != nil {
		return nil, err
	}
	client, err := s.Etcd.Client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return fleet.VoterHosts(ctx, client, roster)
}
