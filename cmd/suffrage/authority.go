package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/admission"
	"suffrage/internal/config"
	"suffrage/internal/daemon"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/setup"
	"suffrage/internal/view"
)

func newHostInviteCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "invite",
		Short: "Print the line to type on a new host",
		Long: `The line has a code that works for one host and 15 minutes. Run this on the host
on which 'suffrage init' was typed.`,
		Example: "  sudo suffrage host invite",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var i admission.Invited
			if err := askAuthority(c, "invite", admission.OwnerRequest{}, &i); err != nil {
				return err
			}
			return printResult(c, i, func(w io.Writer) {
				fmt.Fprintf(c.ErrOrStderr(), "Type this on the new host within %d minutes:\n", int(admission.InvitationTime.Minutes()))
				fmt.Fprintln(w, view.JoinCommand(i))
			})
		},
	}
}

func newHostPendingCmd() *cobra.Command {
	return &cobra.Command{
		Use:     "pending",
		Short:   "Show open invitations, and hosts that ask without one",
		Example: "  sudo suffrage host pending",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var open admission.Open
			if err := askAuthority(c, "pending", admission.OwnerRequest{}, &open); err != nil {
				return err
			}
			return printResult(c, open, func(w io.Writer) { view.PrintPending(w, open) })
		},
	}
}

func newHostAdmitCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "admit HOST",
		Short: "Let in a host that asks without a code",
		Long: `First run 'sudo suffrage join ADDRESS' on HOST. It shows its key and waits. Confirm here
if this command shows the same key.`,
		Example: "  sudo suffrage host admit h4",
		Args:    exactArgs("HOST"),
		RunE:    func(c *cobra.Command, args []string) error { return admitHost(c, args[0]) },
	}
	c.Flags().String("fingerprint", "", "the key that HOST shows, for a script; else you are asked")
	return c
}

func admitHost(c *cobra.Command, name string) error {
	var open admission.Open
	if err := askAuthority(c, "pending", admission.OwnerRequest{}, &open); err != nil {
		return err
	}
	w := admission.OwnerRequest{Host: name}
	if given, _ := c.Flags().GetString("fingerprint"); given != "" {
		f, err := identity.ParseFingerprint(given)
		if err != nil {
			return config.Invalid(err)
		}
		w.Fingerprint = f
	} else {
		i := slices.IndexFunc(open.Asking, func(a admission.Asking) bool { return a.Host.Name == name })
		if i < 0 {
			return fmt.Errorf("no host named %s asks to join: run 'sudo suffrage join ADDRESS' there", name)
		}
		w.Fingerprint = open.Asking[i].Host.Fingerprint
		if !atTerminal(c) {
			return config.Invalid(fmt.Errorf("nobody is at a terminal to compare the key: add --fingerprint %s if %s shows the same", w.Fingerprint, name))
		}
		if err := promptYes(c, fmt.Sprintf("%s at %s asks with the key %s\nDoes it show the same key there?", name, open.Asking[i].Host.Address, w.Fingerprint)); err != nil {
			return err
		}
	}
	var h identity.RosterHost
	if err := askAuthority(c, "admit", w, &h); err != nil {
		return err
	}
	return printResultf(c, h, "%s may join, and continues by itself within seconds\n", h.Name)
}

func newHostCancelCmd() *cobra.Command {
	return &cobra.Command{
		Use:     "cancel INVITATION",
		Short:   "Take an invitation back",
		Long:    "INVITATION is an ID from 'suffrage host pending'. To refuse a host that asks to join,\ngive its name instead. A host that has joined stays in the fleet.",
		Example: "  sudo suffrage host cancel 4f0c1a",
		Args:    exactArgs("INVITATION"),
		RunE: func(c *cobra.Command, args []string) error {
			var said admission.OwnerRequest
			if err := askAuthority(c, "cancel", admission.OwnerRequest{Host: args[0]}, &said); err != nil {
				return err
			}
			return printResultf(c, said, "%s is cancelled\n", args[0])
		},
	}
}

func newHostRemoveCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "remove HOST",
		Short: "Take a host out of the fleet",
		Long: `Takes the host off the signed list and sends the new list to all hosts. They refuse its
next connection. A host with a vote is refused: move its vote away first.

Its etcd certificate stays valid until it expires, because etcd cannot revoke one. If
somebody else may have its key, see docs/install.md#if-a-file-leaks.

Run this on the host on which 'suffrage init' was typed. On the removed host, 'sudo
suffrage leave' restores what was there before.`,
		Example:           "  sudo suffrage host remove h4",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: completeHosts,
		RunE:              func(c *cobra.Command, args []string) error { return removeHost(c, args[0]) },
	}
}

func removeHost(c *cobra.Command, name string) error {
	said, err := setup.RemoveHost(c.Context(), configPath(c), progressOf(c), name)
	if err != nil {
		return err
	}
	return printResultf(c, said, "%s is out of the fleet, and no other host accepts its connections\n", name)
}

// askAuthority sends a request to the CA on this host.
func askAuthority(c *cobra.Command, name string, w admission.OwnerRequest, into any) error {
	return setup.CallAuthority(c.Context(), configPath(c), progressOf(c), name, w, into)
}

func newAuthorityCmd() *cobra.Command {
	var dir string
	var validity time.Duration
	c := &cobra.Command{
		Use:   "authority",
		Short: "Run the certificate authority (CA), which lets new hosts into the fleet",
		Long: `The certificate authority (CA) has the fleet's secret key. It runs as
suffrage-authority.service on the host on which 'suffrage init' was typed.

New hosts connect to port 7404 and prove that they have a valid code. The CA signs
their certificate and the new list of hosts, and sends the list to all hosts. Hosts
renew their certificates here when a third to a half of the time is left.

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
		Short: "Replace the certificate authority (CA), while all hosts stay connected",
		Long: `Do this if somebody else may have the key of the certificate authority (CA), or the key of
a host that you have removed. Run it on the host on which 'suffrage init' was typed.

It makes a new CA and has all hosts trust both. All hosts renew their
certificates, and then the old CA is removed. Meanwhile etcd restarts twice on
each voter, one voter at a time, and only while all voters are healthy. If an agent
cannot restart etcd, the command tells you to do it, and waits.

With --without it first takes a host out of the fleet, such as one whose key leaked. A
host with a vote is refused: move its vote away first.

All hosts must be up. You can interrupt it at any time: run it again, and it continues.

Exit codes: 0 the old CA is removed; 1 it was interrupted, or something failed;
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
	if err := removeHostFirst(c); err != nil {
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

// removeHostFirst takes out the host that --without names, unless an earlier run has.
func removeHostFirst(c *cobra.Command) error {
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
