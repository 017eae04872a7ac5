package main

import (
	"strings"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/recovery"
	"suffrage/internal/show/view"
)

func newHostReplaceCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "replace HOST",
		Short: "Replace a host that is dead or was reinstalled",
		Long: `Run this on a voter. It shows its steps and wants "replace HOST" typed. It takes
the certificate authority (CA) over if HOST had it, removes HOST's member and key,
and gives the vote to an eligible standby. It revokes HOST's certificates, or
replaces the CA if that is not enough. It works in every mode, and does not change
the mode. A majority of the voters must answer.

Without such a standby it prints the line for a new host. Run the same command
again when that has joined, or after an interruption, and it continues.

Exit codes: 0 done, or the line was printed; 1 refused, interrupted, or HOST
is not shut out, with the reason; 2 wrong arguments or settings, or not confirmed.`,
		Example:           "  sudo suffrage host replace h1\n  sudo suffrage host replace h1 --confirm \"replace h1\"",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: withFoldedNotes(withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, args []string) error {
			a := &recovery.ReplaceHost{Actor: actor, Host: strings.ToLower(args[0])}
			return performSteps(c, f, a, func(r view.HostReplaced) error {
				if err := printResult(c, r, r.Print); err != nil || r.ShutOut || r.Next != "" {
					return err
				}
				return &exitError{code: exitFailed}
			})
		})),
	}
	actorFlags(c)
	confirmFlag(c)
	dryRunFlag(c)
	return c
}
