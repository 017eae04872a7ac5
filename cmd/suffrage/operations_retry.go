package main

import (
	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
)

func newOperationsRetryCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "retry ID",
		Short: "Try an undone or stopped operation again",
		Long: `Use this after you have fixed what made a swap, a regrade or the removal of a
dead member fail. The mode must be active, unless you add --any-mode.

The command shows why the first try failed, checks all conditions again, and
asks. A removal needs the same typed text as remove-dead. The command refuses if
a later operation has changed the members or involved one of the same hosts.

The controller starts a new operation, whose reason names the first try. The
command reports each step. Ctrl-C ends only the report.

Exit codes: 0 done, or nothing to do; 1 refused, undone, or not followed to the
end, with the reason; 2 wrong arguments or settings, no operation has this ID,
or not confirmed.`,
		Example:           `  suffrage operations retry 20260301t000000-1 --reason "the port is open"`,
		Args:              exactArgs("ID"),
		ValidArgsFunction: completeOperations,
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, args []string) error {
			return performOperation(c, f, &action.Retry{Actor: actor, ID: args[0], Permitted: wantsAnyMode(c)})
		}),
	}
	requestFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	confirmFlag(c)
	return c
}
