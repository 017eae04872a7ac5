package main

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/identity"
	"suffrage/internal/member"
	"suffrage/internal/settings"
	"suffrage/membership/host"
)

// checkEndpointsUnchanged ends a controller whose hosts have changed. It begins anew with their addresses.
func checkEndpointsUnchanged(s settings.Settings) error {
	if !slices.Equal(s.Etcd.Endpoints, s.Refreshed().Etcd.Endpoints) {
		return errors.New("the list of hosts changed: this controller ends, and starts again with the new addresses")
	}
	return nil
}

// standDown holds back the agent and the controller of a host that was taken out of its fleet, until the host
// is in it again. stopped: the process was told to stop.
func standDown(c *cobra.Command) (stopped bool) {
	said := false
	for {
		s, err := settings.Load(configPath(c))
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
			newLog(c).With("host", s.Host).Warn("this host does nothing until it is in a fleet again", "err", out)
			said = true
		}
		select {
		case <-c.Context().Done():
			return true
		case <-time.After(5 * time.Second):
		}
	}
}

// foundEvery is how often a first member looks whether the cluster can be made.
const foundEvery = time.Second

// createFirstCluster makes the first cluster that the owner asked for with suffrage init: it waits until all first
// voters are on the signed list, makes this host's datastore, and waits until all have theirs. They start
// together, so that there is never a cluster of two, which stops when either is lost. The guards are those of
// suffrage cluster create; here no host of the fleet may be silent.
func createFirstCluster(c *cobra.Command, s settings.Settings, m *member.Config, log *slog.Logger) error {
	if !s.IsFirstVoter() || len(s.Member.InitialCluster) > 0 {
		return nil
	}
	if started, err := host.Started(s.Data); started || err != nil {
		return err
	}
	last := ""
	for {
		why, err := tryCreateFirstCluster(c, s, m)
		if why == "" || err != nil {
			return err
		}
		if why != last {
			log.Info("the first cluster is not there yet", "waits", why)
			last = why
		}
		select {
		case <-c.Context().Done():
			return c.Context().Err()
		case <-time.After(foundEvery):
		}
	}
}

// tryCreateFirstCluster does what can be done now, and says what is waited for.
func tryCreateFirstCluster(c *cobra.Command, s settings.Settings, m *member.Config) (waits string, err error) {
	l, err := s.HostList().LoadList()
	if err != nil {
		return "", err
	}
	hosts, all := l.Founders()
	if !all {
		return fmt.Sprintf("%d of %d first voters have joined", len(hosts), l.Voters), nil
	}
	m.InitialCluster = s.Founders()
	f, _, agents, err := openFounder(c)
	if err != nil {
		return "", err
	}
	defer agents.Close()
	here, err := s.Standing()
	if err != nil {
		return "", err
	}
	p, err := f.PlanCreate(c.Context(), m.InitialCluster)
	switch {
	case err != nil:
		return "", err
	case here.Datastore && (here.Record == nil || here.Record.Made): // made here already
		if len(p.Missing) > 0 {
			return "no datastore yet on " + strings.Join(p.Missing, ", "), nil
		}
		return "", nil
	case len(p.Silent) > 0:
		return "no answer from the agent of " + strings.Join(p.Silent, ", "), nil
	case len(p.Refusals) > 0:
		return p.Refusals[0].String() + "; " + p.Refusals[0].Next, nil
	}
	if _, err := f.Create(c.Context(), p); err != nil {
		return err.Error(), nil
	}
	return "the other first voters make their datastores", nil
}
