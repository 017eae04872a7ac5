package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
)

func newHostInviteCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "invite",
		Short: "Print the line to type on a new host",
		Long: `The line has a code that works for one host and 15 minutes. Run this on a
voter, or on the CA's host.`,
		Example: "  sudo suffrage host invite",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := makeAnswerPrivate(c); err != nil {
				return fmt.Errorf("no invitation was created: %w; run umask 077, and send the output to a new file", err)
			}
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
		Short: "Let in a host that asks without a code, or a reinstalled server",
		Long: `First run 'sudo suffrage join ADDRESS' on HOST. It shows its key and waits. Confirm here
if this command shows the same key.

It also gives a reinstalled K3s server a new key, which a code alone cannot do. Run it on
another voter. HOST must be a healthy voter at its listed address, and its old key must not
answer. It keeps its vote, and the old key is revoked.`,
		Example: "  sudo suffrage host admit h4",
		Args:    exactArgs("HOST"),
		RunE: func(c *cobra.Command, args []string) error {
			a := &authority.Admit{Path: configPath(c), Host: args[0], Progress: progressOf(c)}
			h, err := admitHost(c, a)
			if err != nil {
				return err
			}
			if a.Replaced != "" {
				return printResultf(c, h, "%s may join with its new key, and keeps its vote.\nUnless join still waits there, "+
					"type the same line on %[1]s again within %d minutes.\n", h.Name, int(admission.InvitationTime.Minutes()))
			}
			return printResultf(c, h, "%s may join, and continues by itself within seconds\n", h.Name)
		},
	}
	c.Flags().String("fingerprint", "", "the key that HOST shows, for a script; else you are asked")
	return c
}

// admitHost has the owner confirm the host's key: with --fingerprint, or at a terminal.
func admitHost(c *cobra.Command, a *authority.Admit) (h identity.RosterHost, err error) {
	if given, _ := c.Flags().GetString("fingerprint"); given != "" {
		key, err := identity.ParseFingerprint(given)
		if err != nil {
			return h, config.Invalid(err)
		}
		a.Key = &key
		return action.Apply(c.Context(), nil, a)
	}
	if atTerminal(c) {
		return perform(c, nil, a)
	}
	if _, err := action.Plan(c.Context(), nil, a, nil); err != nil {
		return h, err
	}
	return h, config.Invalid(fmt.Errorf("nobody is at a terminal to compare the key: add --fingerprint %s if %s shows the same",
		*a.Key, a.Host))
}

func newHostCancelCmd() *cobra.Command {
	return &cobra.Command{
		Use:     "cancel INVITATION",
		Short:   "Cancel an invitation",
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
	c := &cobra.Command{
		Use:   "remove HOST",
		Short: "Take a host out of the fleet",
		Long: `Takes the host off the signed list and sends the new list to all hosts. A host
with a vote is refused: move its vote away first.

It revokes the host's certificates and its Kubernetes token, and tests that each
voter refuses them. Nothing restarts for that.

A revocation is not always enough, for example if the host ever had the
certificate authority (CA) or a copy. The command then replaces the CA. With
Suffrage's etcd, each voter restarts twice for that, one at a time, so at a
terminal it asks first. If a host is down, or fewer than three vote, it leaves
the CA to 'sudo suffrage authority replace', and status reminds you.

Run this on a voter, or on the CA's host. On the removed host, 'sudo suffrage
leave' restores what was there before.

After an interruption, run the same command again, and it continues.

Exit codes: 0 the host is off the list; 1 it is not, or the command was
interrupted, with the reason; 2 wrong arguments or settings.`,
		Example:           "  sudo suffrage host remove h4\n  sudo suffrage host remove h5 --keep-ca",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: completeHosts,
	}
	keep := c.Flags().Bool("keep-ca", false, "never replace the CA, as when more hosts follow")
	yes := c.Flags().Bool("yes", false, "do not ask before etcd restarts")
	c.RunE = func(c *cobra.Command, args []string) error {
		a := &authority.Remove{Config: configPath(c), Host: args[0], Progress: progressOf(c)}
		if *keep {
			a.Limit = authority.KeepCA
		} else if !*yes && atTerminal(c) { // a script needs no flag
			a.Limit = authority.NoRestarts
		}
		r, err := perform(c, nil, a)
		if err != nil {
			return err
		}
		return printResult(c, r, r.Print)
	}
	return c
}

// askAuthority sends a request to the CA.
func askAuthority(c *cobra.Command, name string, w admission.OwnerRequest, into any) error {
	return authority.Call(c.Context(), configPath(c), progressOf(c), name, w, into)
}
