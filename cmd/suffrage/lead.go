package main

import (
	"github.com/spf13/cobra"

	"suffrage/internal/action"
	"suffrage/internal/fleet"
)

func newLeadCmd() *cobra.Command {
	var away bool
	c := &cobra.Command{
		Use:   "lead HOST",
		Short: "Move etcd's leader to another voter",
		Long: `Makes the voter on HOST etcd's leader. No vote moves. It works in every mode,
unless Suffrage is paused, and without a controller. All voters must answer, HOST
must be fit or marginal, and no operation may be open.

Writes can fail while the leader moves. If writes become clearly slower, the
controller may move the leader again.

--away is for a unit that stops etcd on this host (ExecStop=). If this host leads,
the best other voter becomes the leader. This works in the modes lead and active. It
tries once, for 2 seconds, and always ends with 0.

Exit codes: 0 HOST leads; 1 it was refused or not done, with the reason; 2 wrong
arguments or settings.`,
		Example: "  suffrage lead h1 --reason \"h3 gets a new disk\"\n  suffrage lead --away",
		Args: func(c *cobra.Command, args []string) error {
			if away && len(args) == 0 {
				return nil
			}
			return exactly("HOST")(c, args)
		},
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				action.HandOverLeader(c.Context(), configPath(c), newLog(c))
				return nil
			}
			return useFleetAs(c, args, func(f *fleet.Client, s action.Actor) error {
				m, err := action.MoveLeader(c.Context(), f, s, args[0])
				if err != nil {
					return err
				}
				return printResultf(c, m, "%s leads etcd\n", args[0])
			})
		},
	}
	c.Flags().BoolVar(&away, "away", false, "if this host leads, make the best other voter the leader")
	actorFlags(c)
	return c
}
