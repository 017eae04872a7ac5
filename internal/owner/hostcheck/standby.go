package hostcheck

import (
	"context"
	"fmt"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/agent"
)

// LoadStandby returns this host as a standby, with the problems in its settings.
func LoadStandby(path string) (standby.Host, error) {
	s, err := settings.Read(path)
	if err != nil {
		return standby.Host{}, config.Invalid(err)
	}
	s.Complete()
	key, roster, problems := Identity(s)
	h := machine.NewStandby(s, roster)
	h.Config, h.FetchCA = path, guest.FetchCA
	for _, e := range problems {
		h.Problems = append(h.Problems, e.Error())
	}
	if key != nil && roster != nil {
		agents := agent.NewClient(key, func() *identity.Roster { return roster })
		h.Report = func(ctx context.Context) (fitness.Report, error) {
			defer agents.Close()
			return agents.Pull(ctx, s.Host, 0)
		}
		h.Report = cacheReport(h.Report)
		h.Servers = func(ctx context.Context) map[string]fitness.Facts { return serverFacts(ctx, s, key, roster) }
	}
	return h, nil
}

// serverFacts returns the facts of the servers whose agents answer, by host.
func serverFacts(ctx context.Context, s settings.Settings, key *identity.Key, roster *identity.Roster) map[string]fitness.Facts {
	ctx, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	servers := map[string]fitness.Facts{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, h := range roster.Hosts() {
		all.Go(func() {
			if r, err := agents.Pull(ctx, h.Name, 0); err == nil && r.Facts.Server != nil && r.Facts.Server.Datastore {
				mu.Lock()
				defer mu.Unlock()
				servers[h.Name] = r.Facts
			}
		})
	}
	all.Wait()
	return servers
}

// cacheReport returns a function that calls ask once, and then repeats its answer.
func cacheReport(ask func(context.Context) (fitness.Report, error)) func(context.Context) (fitness.Report, error) {
	var first sync.Once
	var r fitness.Report
	var err error
	return func(ctx context.Context) (fitness.Report, error) {
		first.Do(func() { r, err = ask(ctx) })
		return r, err
	}
}

// WaitForAgent waits until the agent of the host with this settings file answers.
func WaitForAgent(ctx context.Context, progress fleet.Progress, path string) error {
	return procedure.Wait(ctx, progress, time.Minute, func(ctx context.Context) string { return whyAgentIsNotReady(ctx, path) })
}

// whyAgentIsNotReady returns "" once this host's agent answers.
func whyAgentIsNotReady(ctx context.Context, path string) string {
	h, err := LoadStandby(path)
	if err == nil && h.Report != nil {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		_, err = h.Report(ctx)
	}
	if err != nil {
		return fmt.Sprintf("this host's agent does not answer yet (%s says more)", advice.Run("journalctl -u suffrage-agent"))
	}
	return ""
}
