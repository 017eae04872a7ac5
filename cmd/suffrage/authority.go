package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/daemon"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/authority"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
)

func newAuthorityCmd() *cobra.Command {
	var dir string
	var validity time.Duration
	c := &cobra.Command{
		Use:   "authority",
		Short: "Run the certificate authority (CA), which lets new hosts into the fleet",
		Long: `The certificate authority (CA) has the fleet's secret key. It runs as
suffrage-authority.service on one host, and two others keep a copy.

New hosts connect to port 7404 and prove that they have a valid code. The CA signs
their certificate and the new host list, and sends the list to all hosts. Hosts
renew their certificates here when a third to a half of the time is left.

You may stop it. Hosts that want to join or to renew their certificate then wait
until it runs again. 'suffrage status' says when that is urgent.

With authority.announce in the settings it announces the fleet on the local network,
where 'suffrage join' without an address lists it.

It runs as a user of its own. No other service can read its directory.

Exit codes: 0 stopped normally; 1 it could not listen, or read its directory, with
the reason; 2 wrong options.`,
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
	c.AddCommand(newAuthorityCopiesCmd(), newAuthorityTakeCmd(), newAuthorityReplaceCmd(), newAuthorityResetCmd())
	c.Flags().DurationVar(&validity, "validity", identity.DefaultValidity, "how long the certificates that it signs are valid, 1h to 87600h")
	c.Flags().StringVar(&dir, "dir", settings.Default().AuthorityDir(), "directory with the key, the signed list and the invitations")
	return c
}

func newAuthorityReplaceCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "replace",
		Short: "Replace the certificate authority (CA), while all hosts stay connected",
		Long: `Do this if somebody else may have the key of the certificate authority (CA), or the key of
a host that you have removed. Run it on a voter, or on the CA's host.

It creates a new CA, and all hosts trust both. They renew their
certificates, and then the old CA is removed. K3s does not restart. Suffrage's etcd
restarts twice on each voter, one voter at a time, and only while all voters are healthy.
If an agent cannot restart etcd, the command tells you to do it, and waits.

With --without it first takes a host out of the fleet, such as one whose key leaked. A
host with a vote is refused: move its vote away first.

All hosts must be up, and it names those that are not before it asks. You can interrupt
it at any time: run it again, and it continues.

Exit codes: 0 the old CA is removed; 1 it was interrupted, or something failed;
2 wrong options or settings.`,
		Example: "  sudo suffrage authority replace\n  sudo suffrage authority replace --without h4",
		Args:    cobra.NoArgs,
		RunE:    withFleet(replaceAuthority),
	}
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	c.Flags().String("without", "", "take this host out of the fleet first")
	dryRunFlag(c)
	return c
}

func replaceAuthority(c *cobra.Command, f *fleet.Client, _ []string) error {
	a := &authority.Rotate{Without: c.Flag("without").Value.String()}
	return performSteps(c, f, a, func(r authority.Rotated) error {
		return printResultf(c, r.Replacement, "The fleet has a new authority.%s\n", r.Next)
	})
}

func newAuthorityCopiesCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "copies [HOST...]",
		Short: "Choose the hosts that keep a copy of the CA",
		Long: `A host with a copy can take the certificate authority (CA) over. Only root there
can open the copy. Without HOST the CA chooses two hosts, voters first, and fills
the place of one that is removed. Run this on the CA's host.

With --none no host keeps a copy, so the CA's directory can go offline.

Exit codes: 0 done; 1 not done, with the reason; 2 wrong arguments or settings.`,
		Example:           "  sudo suffrage authority copies\n  sudo suffrage authority copies h2 h5",
		ValidArgsFunction: completeHosts,
	}
	none := c.Flags().Bool("none", false, "keep no copies")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *none && len(args) > 0 {
			return config.Invalid(errors.New("give hosts or --none, not both"))
		}
		copied, err := authority.ChooseCopies(c.Context(), configPath(c), progressOf(c), args, *none)
		if err != nil {
			return err
		}
		return printResult(c, copied, func(w io.Writer) { view.PrintCopies(w, copied) })
	}
	return c
}

func newAuthorityTakeCmd() *cobra.Command {
	var ifSuccessor bool
	c := &cobra.Command{
		Use:   "take",
		Short: "Move the CA to this host, from its copy",
		Long: `Run this on a host that has a copy of the certificate authority (CA). It counts
only after a compare-and-swap in etcd, so etcd needs a quorum. The former CA signs
no more lists, and its open invitations end. For a host that is gone for good,
'sudo suffrage host replace HOST' does this too.

When the CA's host loses its vote, the CA names a voter as its successor. That host
runs this command by itself, with --if-successor.

Exit codes: 0 the CA runs here; 1 it does not, with the reason; 2 wrong settings.`,
		Example: "  sudo suffrage authority take",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			take := authority.Take
			if ifSuccessor {
				take = authority.TakeIfSuccessor
			}
			l, err := take(c.Context(), configPath(c), progressOf(c))
			if err != nil {
				return err
			}
			taken := admission.Copied{Host: l.Signer().Name, Holders: append([]string{}, l.Holders()...)}
			return printResult(c, taken, func(w io.Writer) { view.PrintCopies(w, taken) })
		},
	}
	c.Flags().BoolVar(&ifSuccessor, "if-successor", false, "refuse unless the CA has named this host as its successor")
	return c
}

func newAuthorityResetCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "reset [ADDRESS KEY]",
		Short: "Create a new CA, if the old one and all its copies are lost",
		Long: `Run this on one voter. After a typed confirmation it creates a new certificate
authority (CA), and prints the line for each other host. No data are lost.

With Suffrage's etcd it restarts this host's member. If the fleet cannot spare a
voter, writes pause for some seconds. So do one host after the other.

Exit codes: 0 this host trusts the new CA; 1 refused or interrupted, with the
reason; 2 wrong arguments or settings, or not confirmed.`,
		Example: "  sudo suffrage authority reset",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return exactArgs("ADDRESS", "KEY")(c, args)
		},
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, args []string) error {
			a := &authority.Reset{}
			if len(args) > 0 {
				a.At, a.Key = args[0], args[1]
			}
			return performSteps(c, f, a, func(r view.AuthorityReset) error { return printResult(c, r, r.Print) })
		}),
	}
	confirmFlag(c)
	dryRunFlag(c)
	return onAnyHost(c)
}
