package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// pauseDoes is what a pause does.
const pauseDoes = `Suffrage starts no new operations, but continues to measure and report. An open
operation is undone if it has changed nothing yet. Otherwise it continues to its
end.`

// resumeDoes is what lifting it does.
const resumeDoes = "Suffrage may start operations again, if the mode allows it."

func newPauseCmd() *cobra.Command {
	return pauseCmd(true, &cobra.Command{
		Use:   "pause",
		Short: "Start no new operations until resume",
		Long: pauseDoes + `

The pause applies to the whole fleet until suffrage resume.

Exit codes: 0 paused; 1 not paused, with the reason; 2 wrong arguments or settings.`,
		Example: `  suffrage pause --reason "moving the rack"`,
	})
}

func newResumeCmd() *cobra.Command {
	return pauseCmd(false, &cobra.Command{
		Use:     "resume",
		Short:   "Allow new operations again after pause",
		Long:    "Ends suffrage pause. " + resumeDoes + "\n\nExit codes: 0 resumed; 1 not resumed, with the reason; 2 wrong arguments or settings.",
		Example: "  suffrage resume",
	})
}

func pauseCmd(pause bool, c *cobra.Command) *cobra.Command {
	c.Args = exactly()
	c.RunE = func(c *cobra.Command, _ []string) error {
		f, err := fleet.Open(configPath(c), progressOf(c))
		if err != nil {
			return err
		}
		defer f.Close()
		ctx, cancel := f.WithTimeout(c.Context())
		defer cancel()
		s, err := saidBy(c)
		if err != nil {
			return err
		}
		say := membership.Say{Value: pause, By: s.By, At: s.At, Reason: s.Reason}
		if err := setPause(ctx, f, say); err != nil {
			return f.Explain(err)
		}
		shown := view.Pause{Paused: say}
		open, _, err := f.Lease.Open(ctx)
		if err == nil && open != nil {
			shown.Open = open.ID
		}
		if wantsJSON(c) {
			return view.WriteJSON(c.OutOrStdout(), shown)
		}
		w := c.OutOrStdout()
		if !pause {
			fmt.Fprintf(w, "resumed by %s\n", say.By)
			return nil
		}
		fmt.Fprintf(w, "paused by %s: no new operation starts\n", say.By)
		switch {
		case err != nil:
			fmt.Fprintf(w, "could not read whether an operation is open: %v\n", err)
		case open != nil:
			fmt.Fprintf(w, "operation %s is open and ends first: suffrage operations show %[1]s\n", open.ID)
		}
		return nil
	}
	sayFlags(c)
	return c
}

// setPause writes down that nothing new is started, or that it may be.
func setPause(ctx context.Context, f *fleet.Client, say membership.Say) error {
	_, err := etcd.UpdatePolicy(ctx, f.KV, func(p etcd.Policy) (etcd.Policy, error) {
		p.Paused = &say
		return p, nil
	})
	return err
}
