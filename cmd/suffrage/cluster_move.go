package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"suffrage/internal/datastore/move"
	"suffrage/internal/owner/mover"
	"suffrage/internal/show/view/dbview"
)

const moveHelp = `

Run it on every host of the fleet at the same time. The host with the certificate
authority (CA) waits for all others, shows the plan, and asks you to confirm it.
K3s keeps running until you confirm. No host can join until the command ends.
--dry-run checks only this host, and lists its steps.

It fences and stops every K3s server before it copies the data. Pods keep running,
and the Kubernetes API is away for about a minute. The old datastore is kept.

If it is interrupted, also by a reboot, run it again on that host. Until K3s starts
on the new datastore, --undo on any host undoes the move on all hosts.

Exit codes: 0 done; 1 refused, not complete, or undone by another command, with what
to do; 2 wrong settings, or not root.`

func newClusterAdoptCmd() *cobra.Command {
	return newMoveCmd(move.Adopt, "Move a running K3s onto Suffrage's etcd",
		`Moves K3s's data from its embedded etcd or SQLite to Suffrage's etcd. From then on
votes move without a restart of K3s. 'k3s etcd-snapshot' stops working, and Suffrage's
backups take over. 'suffrage cluster release' is the way back.`)
}

func newClusterReleaseCmd() *cobra.Command {
	return newMoveCmd(move.Release, "Move K3s from Suffrage's etcd to its embedded etcd",
		`Moves K3s's present data from Suffrage's etcd to K3s's embedded etcd. Every K3s server
gets a vote. Suffrage's own etcd ends, and Suffrage goes on beside K3s.`)
}

func newMoveCmd(d move.Direction, short, long string) *cobra.Command {
	m := mover.Options{Direction: d}
	c := &cobra.Command{
		Use: string(d), Short: short, Long: long + moveHelp,
		Example: fmt.Sprintf("  %s\n  %[1]s --undo", d.Command().Plain()),
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			m.Config, m.Command, m.Progress, m.DryRun = configPath(c), commandLine(c), progressOf(c), wantsDryRun(c)
			a := &mover.Move{Options: m}
			err := performSteps(c, nil, a, func(r dbview.MoveResult) error {
				if err := a.CheckOutcome(r); err != nil {
					fmt.Fprint(c.OutOrStdout(), dbview.MoveSummary(d, r))
					return err
				}
				return printResultf(c, r, "%s", dbview.MoveSummary(d, r))
			})
			return errors.Join(err, a.Close())
		},
	}
	c.Flags().BoolVar(&m.Undo, "undo", false, "end the open move on the old datastore")
	confirmFlag(c)
	dryRunFlag(c)
	return c
}
