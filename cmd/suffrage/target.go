package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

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
			return setTarget(c, n)
		},
	}
	sayFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	confirmFlag(c)
	return c
}

func setTarget(c *cobra.Command, n int) error {
	s, err := saidBy(c)
	if err != nil {
		return err
	}
	q := membership.Request{Target: n, By: s.By, At: time.Now().UTC(), Reason: s.Reason}
	if err := q.Validate(); err != nil {
		return config.Invalid(fmt.Errorf("suffrage target: %w", err))
	}
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	l, err := f.Inspect(c.Context())
	if err != nil {
		return err
	}
	if n == 1 {
		q.Keep = membership.Keeper(l.Inputs)
	}
	goes, err := targetDecided(c, l.Inputs, q)
	if err != nil {
		return err
	}
	if goes {
		noteController(c, l)
		if err := confirmTarget(c, l.Decision.Voters, q); err != nil {
			return err
		}
	}
	q.At = time.Now().UTC() // the owner may have read the question for long
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	if err := etcd.SetTarget(ctx, f.KV, q, goes); err != nil {
		return notAsked(f, err)
	}
	var done []membership.Operation
	if goes {
		if done, err = followTarget(c, f, q, l.Inputs.Operations); err != nil {
			return err
		}
	} else if asked := l.Inputs.Request; asked != nil {
		fmt.Fprintf(c.ErrOrStderr(), "taken back: %s\n", asked)
	}
	shown := view.Target{Target: n, Voters: n, From: "owner", By: q.By, At: q.At, Reason: q.Reason}
	for _, op := range done {
		shown.Operations = append(shown.Operations, view.NewOperationRecord(op, time.Now()))
	}
	return printResult(c, shown, shown.Print)
}

// confirmTarget wants more than a yes for a single voter.
func confirmTarget(c *cobra.Command, from int, q membership.Request) error {
	if q.Keep == "" {
		return confirm(c, fmt.Sprintf("The fleet will go from %d to %d voters, one at a time.", from, q.Target))
	}
	fmt.Fprintln(c.ErrOrStderr(), "One voter tolerates no failure: when its host is down, etcd stops, and when its disk is lost, only snapshots are left.")
	return confirmText(c, "keep only "+q.Keep)
}

// targetDecided shows what is next for a number of voters, or what it waits for,
// or ends with why it is refused. goes is false where there is nowhere to go.
func targetDecided(c *cobra.Command, in membership.Inputs, q membership.Request) (goes bool, err error) {
	open := in.Open
	switch {
	case in.View.Error != "":
		return false, fmt.Errorf("nothing was requested: %s: suffrage status", in.View.Error)
	case in.Request != nil && in.Request.Change() != membership.Resize:
		return false, fmt.Errorf("nothing was requested: there is already a request since %s: %s; %s", view.Timestamp(in.Request.At), in.Request, lifts(*in.Request))
	}
	in.Open, in.Request, in.Policy.Target = nil, &q, q.Target
	d := membership.Decide(in)
	rejected := d
	rejected.Refusals = slices.DeleteFunc(slices.Clone(d.Refusals), func(r membership.Refusal) bool { return r.Kind != membership.Reject })
	switch {
	case len(rejected.Refusals) > 0:
		if err := printRefused(c, rejected); err != nil {
			return false, err
		}
		return false, fmt.Errorf("nothing was requested: %s would be refused", asked(q))
	case open == nil && d.Voters == q.Target:
		return false, nil
	case d.Mode != membership.Active:
		if err := printRefused(c, d); err != nil {
			return false, err
		}
		return false, dryRun(d)
	}
	w := c.ErrOrStderr()
	switch {
	case open != nil:
		fmt.Fprintf(w, "operation %s (%s) is open; the next step is decided when it ends\n\n", open.ID, open.Title())
	case d.Plan != nil:
		view.PrintSteps(w, d.Plan)
	default:
		fmt.Fprintln(w, "not now; it would wait for this:")
		view.PrintRefusals(w, d.Refusals, d.At)
		fmt.Fprintln(w)
	}
	return true, nil
}
