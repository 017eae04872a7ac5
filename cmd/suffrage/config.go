package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
	"golang.org/x/sys/unix"

	"suffrage/internal/config"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/view"
)

func newConfigCmd() *cobra.Command {
	c := &cobra.Command{
		Use:     "config",
		Short:   "Check the settings file, or print an example",
		Example: "  suffrage config example\n  suffrage config check",
	}
	c.AddCommand(&cobra.Command{
		Use:   "example",
		Short: "Print a settings file with every key, its default and meaning",
		Example: `  suffrage config example > /etc/suffrage/suffrage.yaml
  $EDITOR /etc/suffrage/suffrage.yaml
  suffrage config check`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if wantsJSON(c) {
				var keys map[string]any // those of the file
				if err := yaml.Unmarshal([]byte(settings.Example), &keys); err != nil {
					return fmt.Errorf("config: %w", err)
				}
				return view.WriteJSON(c.OutOrStdout(), keys)
			}
			_, err := fmt.Fprint(c.OutOrStdout(), settings.Example)
			return err
		},
	}, &cobra.Command{
		Use:   "check",
		Short: "Check this host's settings, key and roster",
		Long: `Reports every mistake in the settings file, the host key and the roster, with
file, line and key. If the settings have an address for the fleet, it also says why
this host could not have it.

Exit codes: 0 nothing is wrong; 1 the answer could not be written; 2 something is
wrong.`,
		Example: "  suffrage config check --config ./suffrage.yaml",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return checkConfig(c) },
	})
	return c
}

// checkIdentity reads the key and the roster that the settings in path name, and gives all that
// is wrong with these and the member. What cannot be read is nil.
func checkIdentity(s settings.Settings) (key *identity.Key, roster *identity.Roster, problems []error) {
	if s.Agentless() {
		return nil, nil, nil
	}
	key, kerr := identity.LoadKey(s.KeyFile())
	roster, rerr := s.HostList().Load()
	problems = append(split(kerr), split(rerr)...)
	if kerr == nil && rerr == nil {
		problems = append(problems, split(s.CheckRosterEntry(key, roster))...)
	}
	if rerr == nil {
		problems = append(problems, split(checkMember(s))...)
	}
	return key, roster, problems
}

// ConfigCheck is what `suffrage config check -o json` prints.
type ConfigCheck struct {
	OK bool `json:"ok"`
	// Problems are all that was found, in the order of the files.
	Problems []string `json:"problems"`
	// Warnings are about settings that are taken all the same.
	Warnings []string `json:"warnings,omitempty"`
}

func checkConfig(c *cobra.Command) error {
	check := ConfigCheck{Problems: []string{}}
	found := func(err error) {
		for _, e := range split(err) {
			check.Problems = append(check.Problems, e.Error())
		}
	}
	path := configPath(c)
	s, err := settings.Read(path)
	if err != nil {
		found(err)
	} else {
		// What the settings name can only be looked at when they can be read.
		s.Complete()
		check.Warnings = s.Warnings()
		for _, e := range split(settings.CheckListeners(path)) {
			check.Warnings = append(check.Warnings, e.Error())
		}
		_, roster, problems := checkIdentity(s)
		if len(problems) == 0 {
			check.Warnings = append(check.Warnings, createWarnings(s, roster)...)
		}
		check.Warnings = append(check.Warnings, addressWarnings(c.Context(), s, roster)...)
		for _, e := range problems {
			check.Problems = append(check.Problems, e.Error())
		}
		found(s.CheckVirtualIP())
		if len(s.Etcd.Endpoints) > 0 {
			if err := s.Etcd.Validate(); err != nil {
				found(config.Under("etcd", err))
			} else if _, err := s.Etcd.TLS(); err != nil {
				found(err)
			}
		}
		if ca := filepath.Join(s.Dir, "ca.crt"); s.Etcd.CA == ca {
			if _, err := identity.LoadAuthorities(ca); err != nil && !errors.Is(err, os.ErrNotExist) {
				found(err)
			}
		}
		if s.Controller.LeaseStore == settings.LeaseInKubernetes {
			if _, err := s.Kubernetes.Server(); err != nil {
				found(fmt.Errorf("%s: kubernetes: %w", path, err))
			}
		}
		// It may be missing: what writes there first makes it.
		if err := unix.Access(s.Data, unix.W_OK); err != nil && !errors.Is(err, os.ErrNotExist) {
			found(fmt.Errorf("%s: data: %s: %w: give the agent's user write permission", path, s.Data, err))
		}
	}
	check.OK = len(check.Problems) == 0
	if wantsJSON(c) {
		if err := view.WriteJSON(c.OutOrStdout(), check); err != nil {
			return err
		}
	} else if check.OK {
		fmt.Fprintf(c.OutOrStdout(), "%s, %s and %s are correct\n", path, s.KeyFile(), s.RosterFile())
		for _, w := range check.Warnings {
			fmt.Fprintln(c.OutOrStdout(), "warning: "+w)
		}
	} else {
		for _, p := range check.Problems {
			fmt.Fprintln(c.OutOrStdout(), p)
		}
	}
	if !check.OK {
		return &exitError{code: exitUsage}
	}
	return nil
}

// checkMember looks at the section as `suffrage member` does.
func checkMember(s settings.Settings) error {
	if !s.Distro().OwnMember {
		return nil
	}
	m, err := s.MemberConfig()
	if err != nil {
		return err
	}
	return config.Under("member", m.Validate())
}

// createWarnings says why `suffrage cluster create` refuses the settings of a first member. Once there
// is a cluster, it does not matter.
func createWarnings(s settings.Settings, roster *identity.Roster) (why []string) {
	m, err := s.MemberConfig()
	if here, wrong := s.Standing(); err != nil || wrong != nil || here.Datastore || m.InitialCluster[s.Host] == "" {
		return nil
	}
	for _, err := range []error{checkMemberNames(s, m, roster), onePeerURL(m)} {
		if err != nil {
			why = append(why, "suffrage cluster create refuses this file: "+err.Error())
		}
	}
	return why
}

// split takes joined errors apart.
func split(err error) []error {
	if err == nil {
		return nil
	}
	if j, ok := err.(interface{ Unwrap() []error }); ok {
		return j.Unwrap()
	}
	return []error{err}
}
