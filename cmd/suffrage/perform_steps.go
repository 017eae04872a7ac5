package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
)

// dryRunFlag adds the flag that performSteps reads.
func dryRunFlag(c *cobra.Command) {
	c.Flags().Bool("dry-run", false, "say what it would do, and do nothing")
}

func wantsDryRun(c *cobra.Command) bool {
	wanted, _ := c.Flags().GetBool("dry-run") // a command without the flag has no dry run
	return wanted
}

// performSteps is perform for a root command. With --dry-run it prints the steps. Otherwise it holds the host's
// lock from the plan to the last step, and passes the result to show. f is nil if the action needs no fleet.
func performSteps[R any](c *cobra.Command, f *fleet.Client, a action.Action[R], show func(R) error) error {
	if wantsDryRun(c) {
		p, err := action.Plan(c.Context(), f, a, f.Inspect)
		fmt.Fprint(c.ErrOrStderr(), p.Report)
		if err != nil {
			return err
		}
		return printDone(c, view.StandbyDone{Host: p.Steps.Host, DryRun: true, Did: p.Steps.Lines}, nil)
	}
	locked, unlock, err := unfinished.JournalAt(configPath(c)).Lock(c.Context())
	if errors.Is(err, procedure.ErrBusy) {
		return err
	}
	if err == nil { // Prepare explains other errors better, such as a missing sudo. No step runs without the lock.
		defer unlock()
		defer c.SetContext(c.Context())
		c.SetContext(locked)
	}
	result, err := perform(c, f, a)
	if err != nil {
		unfinished.JournalAt(configPath(c)).RemoveObsolete(err)
		return err
	}
	return show(result)
}
