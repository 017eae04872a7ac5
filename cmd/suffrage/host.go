package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

func newHostCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "host",
		Short: "Add, remove, mark or reboot hosts",
		Long: `To add a host, use invite, or pending and admit. To take one out, use remove.
For a dead one, use replace. For maintenance, use reboot, or down and up.

Marks say which hosts may vote. They are stored in etcd with who set them, when
and why. They move nothing by themselves:
  eligible    may be given a vote, and may lose it
  ineligible  may not be given one; if it votes, it may be moved
  pinned      keeps its vote, even if you ask for a swap
  witness     votes, leads etcd only if nobody else can, and may be slow
A voter that was never marked is unmanaged: reported, never moved. With K3s's
embedded etcd, or with controller.lease_store: kubernetes, the annotations
suffrage.io/eligible and suffrage.io/pinned on a Node count too. The more
careful mark wins: docs/3-activate/marks.md.`,
		Example: `  suffrage host list
  suffrage host eligible h4 --reason "wired, SSD"
  suffrage host pin h1
  suffrage host reboot h2
  sudo suffrage host invite`,
	}
	c.AddCommand(newHostListCmd(), newHostInviteCmd(), newHostPendingCmd(), newHostAdmitCmd(), newHostCancelCmd(), newHostRemoveCmd(), newHostReplaceCmd(), onAnyHost(newHostDownCmd()), onAnyHost(newHostUpCmd()), newHostRebootCmd())
	c.AddCommand(newHostFirewallCmd())
	for _, m := range action.MarkKinds {
		c.AddCommand(onAnyHost(newMarkCmd(m)))
	}
	return c
}

func newHostListCmd() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List all hosts with their marks",
		Example: "  suffrage host list",
		Args:    cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			ctx, cancel := f.WithTimeout(c.Context())
			defer cancel()
			look, err := fleet.ReadMarks(ctx, f.KV, f.Nodes)
			if err != nil {
				return f.Explain(err)
			}
			marks := []view.HostMark{}
			for _, h := range f.Roster().Hosts() {
				marks = append(marks, view.NewHostMark(f, h.Name, look.Marks[h.Name]))
			}
			return printResult(c, marks, func(w io.Writer) { view.PrintMarks(w, marks) })
		}),
	}
}

func newMarkCmd(m action.MarkKind) *cobra.Command {
	c := &cobra.Command{
		Use:               m.Verb + " HOST...",
		Short:             m.Summary,
		Example:           fmt.Sprintf("  suffrage host %s h4 h5 --reason \"new SSD\"", m.Verb),
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeHosts,
		RunE: markHosts(func(c *cobra.Command, f *fleet.Client, actor action.Actor, hosts []string, w io.Writer) (marks []membership.Mark, err error) {
			results, err := action.SetMark{Actor: actor, Kind: m}.ApplyTo(c.Context(), f, hosts)
			var overridden []error
			for i, r := range results {
				if r.Overridden != nil {
					overridden = append(overridden, r.Overridden)
					continue
				}
				fmt.Fprintf(w, "%s is %s, set by %s\n", hosts[i], r.Mark, actor.By)
				if r.NodeErr != nil {
					fmt.Fprintln(c.ErrOrStderr(), r.NodeErr)
				} else if r.NodeNote != "" {
					fmt.Fprintln(w, r.NodeNote)
				}
				marks = append(marks, r.Mark)
			}
			if len(overridden) > 0 {
				return nil, errors.Join(append(overridden, err)...)
			}
			return marks, err
		}),
	}
	actorFlags(c)
	return c
}

// exactArgs takes the arguments that are named, no more and no fewer.
func exactArgs(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == len(names) {
			return nil
		}
		return config.Invalid(fmt.Errorf("wrong number of arguments; usage: %s", c.UseLine()))
	}
}

// completeHosts completes host names from the roster of this host.
func completeHosts(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	_, _, roster, err := settings.LoadHost(configPath(c))
	if err != nil || len(args) > 0 && !strings.Contains(c.Use, "HOST...") {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var names []string
	for _, h := range roster.Hosts() {
		names = append(names, h.Name)
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

func newClearQuarantineCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "clear-quarantine HOST...",
		Short: "End a host's quarantine, and forget its past trouble",
		Long: `After a failed swap a host gets no vote for 30 minutes. Each further failure in a
row doubles that time, up to 7 days. After a failed regrade, automatic regrades of
the host wait as long. A host that lost its vote gets none for an hour.

This command ends the wait. First fix what failed: suffrage operations list shows
it.

It also resets the host's record, even if the host is not in quarantine. Its
absences, its crashes and its time over the limits count only from now on. Use it
after a repair. suffrage explain HOST shows the record.

Exit codes: 0 done; 1 not done, with the reason; 2 wrong arguments or settings, or
the host is not in the host list.`,
		Example:           `  suffrage clear-quarantine h4 --reason "opened port 2380"`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeHosts,
		RunE: markHosts(func(c *cobra.Command, f *fleet.Client, s action.Actor, hosts []string, w io.Writer) (marks []membership.Mark, err error) {
			for _, host := range hosts {
				mark, err := action.ClearQuarantine(c.Context(), f, s, host)
				if err != nil {
					return marks, err
				}
				fmt.Fprintf(w, "%s can be tried again, requested by %s\n", host, s.By)
				fmt.Fprintln(w, "its record is forgiven: earlier absences and time over the limits do not count")
				if note := action.EligibilityNote(c.Context(), f, host, mark); note != "" {
					fmt.Fprintln(w, view.Wrap(note, ""))
				}
				marks = append(marks, mark)
			}
			return marks, nil
		}),
	}
	actorFlags(c)
	return c
}

// markHosts calls mark after it has checked all names. After an error, mark returns the marks of the
// first hosts, which it has set. The JSON is an object for one host, and a list for several.
func markHosts(mark func(c *cobra.Command, f *fleet.Client, actor action.Actor, hosts []string, w io.Writer) ([]membership.Mark, error)) runFunc {
	return func(c *cobra.Command, hosts []string) error {
		return useFleetAs(c, hosts, func(f *fleet.Client, actor action.Actor) error {
			var lines strings.Builder
			set, err := mark(c, f, actor, hosts, &lines)
			if n := len(set); err != nil && n > 0 {
				return fmt.Errorf("marked %s, but failed at %s: %w", strings.Join(hosts[:n], ", "), hosts[n], err)
			} else if err != nil {
				return err
			}
			var marks []view.HostMark
			for i, m := range set {
				marks = append(marks, view.NewHostMark(f, hosts[i], m))
			}
			if len(marks) == 1 {
				return printResultf(c, marks[0], "%s", &lines)
			}
			return printResultf(c, marks, "%s", &lines)
		})
	}
}
