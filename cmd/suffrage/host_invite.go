package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/admission"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/view"
)

// authorityCommand gives a command of the owner to the authority on this host.
func authorityCommand(c *cobra.Command, name string, w admission.Wish, into any) error {
	s, err := settings.Load(configPath(c))
	if err != nil {
		return err
	}
	defer noteSlow(c, "Waiting for the authority; it asks all hosts first")()
	ctx, cancel := context.WithTimeout(c.Context(), 30*time.Second)
	defer cancel()
	err = admission.Command(ctx, s.AuthorityDir(), name, w, into)
	if errors.Is(err, admission.ErrNoAuthority) {
		if l, lerr := s.HostList().LoadList(); lerr == nil && authorityHost(l) != s.Host {
			return fmt.Errorf("%w: it runs on %s, so run the same command there", err, authorityHost(l))
		}
		return fmt.Errorf("%w: sudo systemctl start suffrage-authority; a fleet that was set up by hand has none", err)
	}
	return err
}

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
			if err := authorityCommand(c, "invite", admission.Wish{}, &i); err != nil {
				return err
			}
			if wantsJSON(c) {
				return view.WriteJSON(c.OutOrStdout(), i)
			}
			fmt.Fprintf(c.ErrOrStderr(), "Type this on the new host within %d minutes:\n", int(admission.InvitationTime.Minutes()))
			fmt.Fprintln(c.OutOrStdout(), joinLine(i))
			return nil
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
			if err := authorityCommand(c, "pending", admission.Wish{}, &open); err != nil {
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
		Args:    exactly("HOST"),
		RunE:    func(c *cobra.Command, args []string) error { return admitHost(c, args[0]) },
	}
	c.Flags().String("fingerprint", "", "the key that HOST shows, for a script; else you are asked")
	return c
}

func admitHost(c *cobra.Command, name string) error {
	var open admission.Open
	if err := authorityCommand(c, "pending", admission.Wish{}, &open); err != nil {
		return err
	}
	w := admission.Wish{Host: name}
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
		if err := confirmed(c, fmt.Sprintf("%s at %s asks with the key %s\nDoes it show the same key there?", name, open.Asking[i].Host.Address, w.Fingerprint)); err != nil {
			return err
		}
	}
	var h identity.RosterHost
	if err := authorityCommand(c, "admit", w, &h); err != nil {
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
		Args:    exactly("INVITATION"),
		RunE: func(c *cobra.Command, args []string) error {
			var said admission.Wish
			if err := authorityCommand(c, "cancel", admission.Wish{Host: args[0]}, &said); err != nil {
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
		Args:              exactly("HOST"),
		ValidArgsFunction: completeHosts,
		RunE:              func(c *cobra.Command, args []string) error { return removeHost(c, args[0]) },
	}
}

func removeHost(c *cobra.Command, name string) error {
	said, err := takeOut(c, name)
	if err != nil {
		return err
	}
	return printResultf(c, said, "%s is out of the fleet, and no other host accepts its connections\n", name)
}

func takeOut(c *cobra.Command, name string) (said admission.Wish, err error) {
	s, _, roster, err := settings.LoadHost(configPath(c))
	if err != nil {
		return said, err
	}
	if err := s.CheckHost(roster, name); err != nil {
		return said, err
	}
	founded, err := checkRemovable(c, s, name)
	if err != nil {
		return said, fmt.Errorf("nothing was changed: %w", err)
	}
	err = authorityCommand(c, "remove", admission.Wish{Host: name, Founded: founded}, &said)
	return said, err
}

// notChanging refuses a host that the open operation changes: it may be about to get a vote.
func notChanging(c *cobra.Command, name string) error {
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	switch open, _, err := f.Lease.Open(ctx); {
	case err != nil:
		return f.Explain(err)
	case open != nil && slices.Contains(open.About(), name):
		return fmt.Errorf("operation %s is open and changes %s: wait until it has ended: suffrage operations show %s", open.ID, name, open.ID)
	}
	return nil
}

// checkRemovable refuses a host with a vote, or that may get one. founded: the fleet's first cluster was made.
func checkRemovable(c *cobra.Command, s settings.Settings, name string) (founded bool, err error) {
	defer noteSlow(c, "Waiting for etcd, to see whether "+name+" has a vote")()
	if l, err := s.HostList().LoadList(); err == nil && l.Voters > 0 {
		here, err := s.Standing()
		if err != nil {
			return false, err
		}
		if hosts, _ := l.Founders(); len(hosts) < l.Voters && here.Record == nil {
			return false, nil // no cluster was made yet
		}
	}
	if err := notChanging(c, name); err != nil {
		return false, err
	}
	other := s
	other.Host = name
	switch role, err := fleet.MemberRole(c.Context(), other); {
	case err != nil:
		return false, fmt.Errorf("whether %s has a vote is not known: %w", name, err)
	case role != "":
		return false, fmt.Errorf("%s is a %s: move its vote away first: suffrage swap %s OTHER", name, role, name)
	}
	return true, nil
}
