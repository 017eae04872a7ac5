package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

func newOperationsUndoCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "undo [ID]",
		Short: "Undo the open operation, or say why it has to finish",
		Long: `Goes back to the earlier voters: the old voter keeps its vote, and the new one
becomes a standby again. A regraded server gets its earlier grade. It works in
every mode, and during a pause. With ID it undoes only that operation.

The controller cancels the removal request first, then lifts the old voter's
fence, and removes the new member last. It removes a voter only while all others
are healthy. A host that had begun to join gets no vote for a while (quarantine).

An operation has to finish once the old voter's member is removed. So does a swap
whose old host does not answer while the new one votes. The command says so.

An undo does not keep Suffrage from planning the change again. For that, run
suffrage pause. The command reports until the operation has ended. Ctrl-C ends
only the report.

Exit codes: 0 undone; 1 none is open, it has to finish, or it was not followed to
the end, with the reason; 2 wrong arguments or settings, no operation with this ID
is open, or not confirmed.`,
		Example:           `  suffrage operations undo --reason "h4 moves to another rack tomorrow"`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeOperations,
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, args []string) error {
			a := &action.Undo{Actor: actor}
			if len(args) == 1 {
				a.ID = args[0]
			}
			if _, err := perform(c, f, a); err != nil {
				return err
			}
			op, err := a.Wait(c.Context(), f)
			if err != nil {
				return err
			}
			r := view.NewOperationRecord(op, time.Now())
			if err := printResult(c, r, r.Print); err != nil || op.Outcome == membership.Undone {
				return err
			}
			return fmt.Errorf("operation %s ended %s before it could be undone", op.ID, op.Outcome)
		}),
	}
	actorFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}
