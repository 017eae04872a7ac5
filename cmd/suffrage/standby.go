package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/agent"
	"suffrage/internal/config"
	"suffrage/internal/founding"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/internal/version"
	"suffrage/internal/view"
	"suffrage/membership/host"
)

func newStandbyCmd() *cobra.Command {
	c := &cobra.Command{
		Use:     "standby",
		Short:   "Prepare this host for a vote, and check what is missing",
		Example: "  sudo suffrage standby prepare\n  sudo suffrage standby check",
	}
	c.AddCommand(newStandbyCheckCmd(), newStandbyPrepareCmd(), newStandbyRemoveCmd(), newStandbyAgentSettingsCmd())
	return c
}

func newStandbyCheckCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "check",
		Short: "Check what this host needs before it can get a vote",
		Long: `Checks the settings, the services and their permissions, certificates, ports, the
clock, the disk and the kernel. Each check is ok, missing, wrong or unknown. Run
it as root, or some checks stay unknown. It changes nothing.

The agent repeats the checks of services, certificates, ports and kernel every
half minute. If one fails, the host gets no vote (not-qualified).

Exit codes: 0 every check is ok; 1 one is not; 2 wrong arguments or settings.`,
		Example: "  sudo suffrage standby check\n  suffrage standby check -o json",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			h, err := standbyOf(c)
			if err != nil {
				return err
			}
			stop := noteSlow(c, "Checking this host and waiting for the agents of the others")
			checks := append(h.Check(c.Context()), h.CompareWithServers(c.Context())...)
			stop()
			return printChecks(c, h.Entry.Name, checks)
		},
	}
}

// newStandbyAgentSettingsCmd is what the unit of K3s's agent runs before it starts.
func newStandbyAgentSettingsCmd() *cobra.Command {
	return &cobra.Command{
		Use:    "agent-settings",
		Short:  "Write the settings of K3s's agent from those of its server",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			h, err := standbyOf(c)
			if err != nil {
				return err
			}
			if h.K3s == nil {
				return config.Invalid(errors.New("flavour is not k3s, so no agent of K3s runs here"))
			}
			ctx, cancel := context.WithTimeout(c.Context(), 20*time.Second)
			defer cancel()
			return h.WriteAgentSettings(ctx)
		},
	}
}

func printChecks(c *cobra.Command, name string, checks []standby.Check) error {
	out := view.StandbyCheck{Host: name, Ready: standby.Ready(checks), Checks: checks}
	if err := printResult(c, out, func(w io.Writer) { view.PrintChecks(w, out) }); err != nil {
		return err
	}
	if !out.Ready {
		return &exitError{code: exitFailed}
	}
	return nil
}

// standbyOf is this host with whatever is wrong with its settings.
func standbyOf(c *cobra.Command) (standby.Host, error) {
	path := configPath(c)
	s, err := settings.Read(path)
	if err != nil {
		return standby.Host{}, config.Invalid(err)
	}
	s.Complete()
	key, roster, problems := checkIdentity(s)
	h := standbyHost(s, roster)
	h.Config = path
	for _, e := range problems {
		h.Problems = append(h.Problems, e.Error())
	}
	if key != nil && roster != nil {
		agents := agent.NewClient(key, func() *identity.Roster { return roster })
		h.Report = func(ctx context.Context) (fitness.Report, error) {
			defer agents.Close()
			return agents.Pull(ctx, s.Host, 0)
		}
		h.Report = once(h.Report)
		h.ServerSettings = func(ctx context.Context) []map[string]string { return serverSettings(ctx, s, key, roster) }
	}
	return h, nil
}

// serverSettings returns the cluster-wide K3s settings of the other servers whose agents answer.
func serverSettings(ctx context.Context, s settings.Settings, key *identity.Key, roster *identity.Roster) []map[string]string {
	ctx, cancel := context.WithTimeout(ctx, s.Controller.HostTimeout.Std())
	defer cancel()
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	settings := make([]map[string]string, roster.Len())
	var all sync.WaitGroup
	for i, h := range roster.Hosts() {
		all.Go(func() {
			if r, err := agents.Pull(ctx, h.Name, 0); err == nil && r.Facts.Server != nil && r.Facts.Server.Datastore {
				settings[i] = r.Facts.K3sSettings
			}
		})
	}
	all.Wait()
	return slices.DeleteFunc(settings, func(m map[string]string) bool { return m == nil })
}

// once asks one time.
func once(ask func(context.Context) (fitness.Report, error)) func(context.Context) (fitness.Report, error) {
	var first sync.Once
	var r fitness.Report
	var err error
	return func(ctx context.Context) (fitness.Report, error) {
		first.Do(func() { r, err = ask(ctx) })
		return r, err
	}
}

// standbyHost is this host as a standby; without a roster, or where it is not in
// there, its entry has no address.
func standbyHost(s settings.Settings, roster *identity.Roster) standby.Host {
	h := standby.Host{
		Software: version.This().String(), Dir: s.Dir, Data: s.Data, Records: s.RecordsDir(), Datastore: s.Member.DataDir, Quota: s.Member.Quota, Unit: s.Agent.Unit, Reboot: s.Agent.Reboot, Address: len(s.Address.IP) > 0,
		Systemd: standby.Bus(""), Identity: founding.Identity, Now: time.Now, Synchronised: standby.Synchronised,
		Source: standby.Source,
	}
	if h.Quota == 0 {
		h.Quota = 2 << 30 // etcd's own
	}
	for _, entry := range roster.Hosts() {
		if entry.Name == s.Host {
			h.Entry = entry
		} else {
			h.Others = append(h.Others, entry.Address)
		}
	}
	h.Entry.Name = s.Host
	if s.Agent.Unit != "" && !host.SystemdUnit.MatchString(s.Agent.Unit) {
		h.Socket = host.Socket(s.Agent.Unit)
	}
	if s.Distro().Embedded {
		h.K3s = &standby.K3s{AgentUnit: s.K3s.AgentUnit, DataDir: s.K3s.DataDir, ConfigDir: s.K3s.ConfigDir}
		return h
	}
	if !s.Distro().MovesVotes {
		h.External, h.Alone = true, s.Agentless()
		return h
	}
	m, err := s.MemberConfig()
	if errors.Join(err, config.Under("member", m.Validate())) != nil {
		h.Entry.Address = identity.RosterHost{}.Address // nothing can be said of its ports and certificates
		return h
	}
	h.Member = m
	_, h.Founder = m.InitialCluster[s.Host]
	h.Founder = h.Founder || s.IsFirstVoter()
	return h
}
