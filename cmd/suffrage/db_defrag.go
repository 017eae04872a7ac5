package main

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/membership"
)

func newDBDefragCmd() *cobra.Command {
	var length, soak time.Duration
	a := &action.Defragment{}
	c := &cobra.Command{
		Use:   "defrag",
		Short: "Shrink the database files, one member at a time",
		Long: `Gives the unused space in etcd's database files back. It deletes no key and no
history. Suffrage saves a snapshot first. Then one voter at a time goes into
maintenance, hands over its leadership and its clients, and defragments. The
command refuses a disk without room for a copy, and versions of etcd with known
faults.

A member serves no request while it defragments. With K3s the API server on that
host waits too.

This is a rollout, in every mode: see suffrage rollout. Ctrl-C ends only the
report. Without agents the command does the work itself, and Ctrl-C stops it.

Exit codes: 0 done, or not required; 1 not done, with the reason; 2 wrong
arguments or settings, or not confirmed.`,
		Example: `  suffrage db defrag
  suffrage db defrag --when-required --yes`,
		Args: exactArgs(),
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, _ []string) error {
			a.Actor, a.Save = actor, snapshotSaver(c, f)
			a.Rollout.For, a.Rollout.Soak = fitness.Duration(length), fitness.Duration(soak)
			ended, err := perform(c, f, a)
			if errors.Is(err, action.ErrNothingToDo) {
				return printResultf(c, ended, "nothing to do: no database is fragmented\n")
			}
			if err != nil {
				return err
			}
			return printRollout(c, ended)
		}),
	}
	c.Flags().BoolVar(&a.WhenRequired, "when-required", false, "only if a file has 100 MiB, and 45 % of it is unused")
	c.Flags().BoolVar(&a.Rollout.AllowPause, "allow-pause", false, "also if all clients must wait, as with one voter")
	paceFlags(c, membership.Defragment, &length, &soak)
	actorFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}
