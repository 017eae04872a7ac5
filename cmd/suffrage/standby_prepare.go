package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/internal/view"
)

// StandbyDone is what `suffrage standby prepare -o json` and `remove` print.
type StandbyDone struct {
	Host string `json:"host"`
	// DryRun: it was only shown.
	DryRun bool     `json:"dry_run"`
	Did    []string `json:"did"`
	// Lacks are the checks that still fail (prepare only).
	Lacks []standby.Check `json:"lacks,omitempty"`
}

func newStandbyPrepareCmd() *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:   "prepare",
		Short: "Install the services and files that a standby needs",
		Long: `Creates the data directory, installs the systemd units, enables them at boot, and
permits the agent to start and stop etcd. It also fences the host, so that etcd
cannot start before the host gets a vote. Hosts that vote, or are in
member.initial_cluster, are not fenced.

It starts nothing and makes no keys or certificates. At the end it lists what is
still missing. You can run it again at any time. suffrage standby remove undoes it,
with the old files in /var/lib/suffrage-standby.

Exit codes: 0 done, or nothing to do; 1 something could not be done, with the
reason; 2 wrong arguments or settings.`,
		Example: "  suffrage standby prepare --dry-run\n  sudo suffrage standby prepare",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			h, err := standbyOf(c)
			if err != nil {
				return err
			}
			defer noteSlow(c, "Installing, and checking what is missing")()
			did, err := h.Prepare(c.Context(), dry)
			out := StandbyDone{Host: h.Entry.Name, DryRun: dry, Did: did}
			if err == nil && !dry {
				for _, k := range h.Check(c.Context()) {
					if k.State != standby.OK {
						out.Lacks = append(out.Lacks, k)
					}
				}
			}
			if err := printDone(c, out, err); err != nil {
				return err
			}
			if len(out.Lacks) > 0 && !wantsJSON(c) {
				fmt.Fprintln(c.OutOrStdout(), "\nleft to do:")
				for _, k := range out.Lacks {
					view.PrintCheck(c.OutOrStdout(), k)
				}
			}
			return nil
		},
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "only show what would be done")
	return c
}

func newStandbyRemoveCmd() *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:   "remove",
		Short: "Undo standby prepare on this host",
		Long: `Stops the agent and the controller and restores the units, drop-ins and boot
settings from before the first suffrage standby prepare. Nothing is deleted: the
datastore and other new data move to DATA.removed-TIME. Files that you changed later
are kept, and the command lists them. K3s's server will not start at boot, because it
would join the cluster again.

The command refuses while this host is a member of etcd, or if it cannot read the
member list.

Exit codes: 0 done, or nothing to do; 1 refused, or something could not be done,
with the reason; 2 wrong arguments or settings.`,
		Example: "  sudo suffrage standby remove --dry-run\n  sudo suffrage standby remove",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			h, err := standbyOf(c)
			if err != nil {
				return err
			}
			s, err := settings.Load(configPath(c))
			if err != nil {
				return err
			}
			defer noteSlow(c, "Checking whether this host is a member, and restoring what was there")()
			did, err := h.Remove(c.Context(), dry, func(ctx context.Context) (string, error) { return fleet.MemberRole(ctx, s) })
			return printDone(c, StandbyDone{Host: h.Entry.Name, DryRun: dry, Did: did}, err)
		},
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "only show what would be done")
	return c
}

// printDone says what was done, and gives the error that ended it.
func printDone(c *cobra.Command, out StandbyDone, err error) error {
	if out.Did == nil {
		out.Did = []string{}
	}
	w := c.OutOrStdout()
	switch {
	case wantsJSON(c):
		return errors.Join(err, view.WriteJSON(w, out))
	case err == nil && len(out.Did) == 0:
		fmt.Fprintln(w, "nothing to do")
	case out.DryRun && len(out.Did) > 0:
		fmt.Fprintln(w, "would:")
	}
	for _, d := range out.Did {
		fmt.Fprintln(w, d)
	}
	return err
}
