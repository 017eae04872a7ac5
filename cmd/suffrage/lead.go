package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/control"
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
				leadAway(c.Context(), configPath(c), newLog(c))
				return nil
			}
			return saying(c, args, func(f *fleet.Client, s said) error { return handLeader(c, f, args[0], s) })
		},
	}
	c.Flags().BoolVar(&away, "away", false, "if this host leads, make the best other voter the leader")
	sayFlags(c)
	return c
}

// handLeader moves the leader under the Lease. The guards are asked before it is waited for,
// and again with a look of its own once it is held.
func handLeader(c *cobra.Command, f *fleet.Client, host string, s said) error {
	l, err := f.Inspect(c.Context())
	if err != nil {
		return err
	}
	m, err := leadTo(c, l, host, s)
	if err != nil {
		return err
	}
	if m.From != m.To {
		err = f.WithLease(c.Context(), m.String(), f.Progress, func(ctx context.Context, o *control.Operator, _ func() (*membership.Operation, error)) error {
			now, err := f.State(ctx)
			if err != nil {
				return err
			}
			if m, err = leadTo(c, now, host, s); err != nil {
				return err
			}
			if m.From != m.To {
				err = o.MoveLeader(ctx, m)
			}
			return err
		})
		if err != nil {
			return f.Explain(err)
		}
	}
	return printResultf(c, m, "%s leads etcd\n", host)
}

// leadTo is the move that is asked for, or what the guards have against it.
func leadTo(c *cobra.Command, l fleet.State, host string, s said) (membership.LeaderMove, error) {
	m, held := membership.LeadTo(l.Inputs, host, s.By)
	if len(held) > 0 {
		view.PrintRefusals(c.ErrOrStderr(), held, l.Inputs.Now)
		return m, &exitError{exitFailed, fmt.Errorf("the leader was not moved to %s", host)}
	}
	m.Why, m.At = cmp.Or(s.Reason, m.Why), time.Now().UTC()
	return m, nil
}
