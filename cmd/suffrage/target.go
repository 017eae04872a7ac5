package main

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"suffrage/internal/action"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newTargetCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "target [N]",
		Short: "Show or change the number of voters",
		Long: `Without N it shows the number of voters that the fleet should have, who set it,
and the progress.

With N (1, 3, 5 or 7) it shows the next step, or what delays it, and asks. The
controller then adds or removes voters one at a time, with a cooldown between
them. The best candidates get a vote first, and the worst voters lose theirs
first. The mode must be active.

One voter tolerates no failure, so you must type what will happen. Between one and
three the fleet does not stay at two, which would stop when either is lost: the second
step follows the first at once.

The request stays until the number is reached, and no swap starts meanwhile. To
cancel it, ask for the present number of voters. The command reports each step;
Ctrl-C ends only the report.

The number applies to the whole fleet and takes precedence over controller.target
in the settings files.

Exit codes: 0 shown, or the number is reached; 1 refused, replaced, or not
followed to the end, with the reason; 2 wrong arguments or settings, or not
confirmed.`,
		Example: `  suffrage target
  suffrage target 5 --reason "two more racks"
  suffrage target 1`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return config.Invalid(fmt.Errorf("target takes one number of voters, or none to show it; got %q", args))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return useState(c, func(f *fleet.Client, l fleet.State) error { return showTarget(c, f, l) })
			}
			n, err := strconv.Atoi(args[0])
			if err != nil || n < 1 || n > 99 {
				return config.Invalid(fmt.Errorf("target %.40q: want a number of voters, 1 or %s", args[0], membership.Targets))
			}
			q, err := newRequest(c, membership.Request{Target: n})
			if err != nil {
				return err
			}
			return useFleet(c, func(f *fleet.Client) error {
				result, err := perform(c, f, &action.SetTarget{Request: q})
				if err != nil {
					return err
				}
				return printResult(c, result, result.Print)
			})
		},
	}
	actorFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	confirmFlag(c)
	return c
}

func showTarget(c *cobra.Command, f *fleet.Client, l fleet.State) error {
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	p, err := etcd.LoadPolicy(ctx, f.KV)
	if err != nil {
		return f.Explain(err)
	}
	s := view.Target{Target: f.Settings.Controller.Target, Voters: l.Decision.Voters, From: "settings"}
	if t := p.Target; t != nil {
		s.Target, s.From, s.By, s.At, s.Reason = t.Value, "owner", t.By, t.At, t.Reason
	}
	if s.Request, err = etcd.LoadRequest(ctx, f.KV); err != nil { // in dry-run nobody decides on it
		return f.Explain(err)
	}
	if l.Inputs.Open != nil {
		s.Open = l.Inputs.Open.ID
	}
	if s.Request != nil {
		s.Refusals = l.Decision.Refusals
	}
	if err := printResult(c, s, s.Print); err != nil || wantsJSON(c) {
		return err
	}
	w := c.OutOrStdout()
	switch {
	case l.Inputs.Open != nil:
		fmt.Fprintf(w, "operation %s (%s) is open, %s: suffrage operations show %[1]s\n", l.Inputs.Open.ID, l.Inputs.Open.Title(), view.OperationStep(*l.Inputs.Open))
	case s.Request != nil && l.Decision.Mode != membership.Active && l.Decision.Mode != membership.UnknownMode:
		fmt.Fprintf(w, "the mode is %s; first run: suffrage mode %s\n", l.Decision.Mode, membership.Active)
	case s.Request != nil:
		view.PrintHeadline(w, l.Decision, l.Decision.At)
	}
	return nil
}
