package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/daemon"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/setup"
)

func newAuthorityCmd() *cobra.Command {
	var dir string
	var validity time.Duration
	c := &cobra.Command{
		Use:   "authority",
		Short: "Let new hosts into the fleet, and sign certificates and the list of hosts",
		Long: `Runs as suffrage-authority.service on the host on which 'suffrage init' was typed. It
has the fleet's secret key. New hosts connect to port 7404 and prove that they have a
valid code. The authority signs their certificate and the new list of hosts, and sends
the list to all hosts. Hosts renew their certificates here when a third to a half of
the time is left.

You may stop it and take its folder offline. Hosts that want to join or to renew their
certificate then wait until it runs again. 'suffrage status' says when that is urgent.

With authority.announce in the settings it announces the fleet on the local network,
where 'suffrage join' without an address lists it.

It runs as a user of its own. No other service can read its folder.

Exit codes: 0 stopped normally; 1 it could not listen, or read its folder, with the
reason; 2 wrong options.`,
		Example: "  suffrage authority",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			path := configPath(c)
			// The unit cannot read the folder of the settings. Systemd hands it the file.
			if dir := os.Getenv("CREDENTIALS_DIRECTORY"); dir != "" && !c.Flags().Changed("config") {
				path = filepath.Join(dir, filepath.Base(settings.DefaultPath))
			}
			return daemon.RunAuthority(c.Context(), path, dir, validity, newLog(c))
		},
	}
	c.AddCommand(newAuthorityReplaceCmd())
	c.Flags().DurationVar(&validity, "validity", identity.DefaultValidity, "how long the certificates that it signs are valid, 1h to 87600h")
	c.Flags().StringVar(&dir, "dir", settings.Default().AuthorityDir(), "folder with the key, the signed list and the invitations")
	return c
}

func newAuthorityReplaceCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "replace",
		Short: "Replace the authority, while all hosts stay connected",
		Long: `Do this if somebody else may have the authority's key, or the key of a host that you have
removed. Run it on the host on which 'suffrage init' was typed.

It makes a new authority and has all hosts trust both. All hosts renew their
certificates, and then the old authority is removed. Meanwhile etcd restarts twice on
each voter, one voter at a time, and only while all voters are healthy. If an agent
cannot restart etcd, the command tells you to do it, and waits.

With --without it first takes a host out of the fleet, such as one whose key leaked. A
host with a vote is refused: move its vote away first.

All hosts must be up. You can interrupt it at any time: run it again, and it continues.

Exit codes: 0 the old authority is removed; 1 it was interrupted, or something failed;
2 wrong options or settings.`,
		Example: "  sudo suffrage authority replace\n  sudo suffrage authority replace --without h4",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return replaceAuthority(c) },
	}
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	c.Flags().String("without", "", "take this host out of the fleet first")
	return c
}

func replaceAuthority(c *cobra.Command) error {
	if err := confirm(c, "The etcd of each voter will restart twice, one after the other. Replace the fleet's authority?"); err != nil {
		return err
	}
	if err := withoutHost(c); err != nil {
		return err
	}
	return useFleet(c, func(f *fleet.Client) error {
		r, next, err := setup.RotateCA(c.Context(), f)
		if err != nil {
			return err
		}
		return printResultf(c, r, "The fleet has a new authority.%s\n", next)
	})
}

// withoutHost takes out the host that --without names, unless an earlier run has.
func withoutHost(c *cobra.Command) error {
	name, _ := c.Flags().GetString("without")
	if name == "" {
		return nil
	}
	_, _, roster, err := settings.LoadHost(configPath(c))
	if err != nil {
		return err
	}
	if _, there := roster.ByName(name); !there {
		fmt.Fprintf(c.ErrOrStderr(), "%s is not in the fleet\n", name)
		return nil
	}
	_, err = setup.RemoveHost(c.Context(), configPath(c), progressOf(c), name)
	return err
}
