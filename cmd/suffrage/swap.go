package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newSwapCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "swap OUT IN",
		Short: "Move the vote of host OUT to host IN",
		Long: `Use this to take a vote from a host, even if nothing is wrong with it. The mode
must be active.

The command shows the steps, or why the swap is refused, and asks. The controller
then makes the swap, and the command reports each step. Ctrl-C ends only the
report: suffrage operations list shows the rest. If no controller takes up the
request within 10 minutes, it expires.

Exit codes: 0 done; 1 refused, undone, or not followed to the end, with the
reason; 2 wrong arguments or settings, the host is not in the roster, or not
confirmed.`,
		Example: `  suffrage swap h2 h5 --reason "h2 moves to another rack"`,
		Args:    exactly("OUT", "IN"),
		ValidArgsFunction: func(c *cobra.Command, args []string, to string) ([]string, cobra.ShellCompDirective) {
			return completeHosts(c, args[min(len(args), 1):], to)
		},
		RunE: askSwap,
	}
	sayFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

func askSwap(c *cobra.Command, args []string) error {
	s, err := saidBy(c)
	if err != nil {
		return err
	}
	q := membership.Request{Out: strings.ToLower(args[0]), In: strings.ToLower(args[1]), By: s.By, At: time.Now().UTC(), Reason: s.Reason}
	if err := q.Validate(); err != nil {
		return config.Invalid(fmt.Errorf("suffrage swap: %w", err))
	}
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.CheckHosts(args); err != nil {
		return err
	}
	l, err := f.Inspect(c.Context())
	if err != nil {
		return err
	}
	if err := requestDecided(c, l.Inputs, q); err != nil {
		return err
	}
	noteController(c, l)
	if err := confirm(c, swapDoes(q)); err != nil {
		return err
	}
	op, err := submit(c, f, q, l.Inputs.Operations)
	if err != nil {
		return err
	}
	return printAsked(c, op)
}

// swapDoes is the question before a swap.
func swapDoes(q membership.Request) string {
	return fmt.Sprintf("%s will lose its vote and %s will get it.", q.Out, q.In)
}

// submit puts a request that is taken up at once or not at all, and follows it to
// its end. ended are the operations from before it.
func submit(c *cobra.Command, f *fleet.Client, q membership.Request, ended []membership.Operation) (membership.Operation, error) {
	q.At = time.Now().UTC() // the owner may have read the question for long
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	if err := etcd.PutRequest(ctx, f.KV, q); err != nil {
		return membership.Operation{}, notAsked(f, err)
	}
	return followRequest(c, f, q, ended)
}

// notAsked says why a request was not put.
func notAsked(f *fleet.Client, err error) error {
	there := (*etcd.RequestedError)(nil)
	if !errors.As(err, &there) {
		return f.Explain(err)
	}
	return fmt.Errorf("nothing was requested: %w; %s", err, lifts(there.There))
}

// lifts says how a request that is there goes.
func lifts(q membership.Request) string {
	if q.Change() == membership.Resize {
		return "suffrage target shows the progress, and how to cancel it"
	}
	return "the controller takes it up first"
}

// requestDecided shows what would be done for a request, or ends with why nothing is.
func requestDecided(c *cobra.Command, in membership.Inputs, q membership.Request) error {
	switch err := inTheWay(in, q); {
	case err != nil:
		return err
	case in.Request != nil:
		fmt.Fprintf(c.ErrOrStderr(), "this replaces the open request: %s; repeat that one afterwards\n\n", in.Request)
	}
	in.Request = &q
	d := membership.Decide(in)
	if d.Kind == membership.Planned && d.Mode == membership.Active {
		view.PrintSteps(c.ErrOrStderr(), d.Plan)
		return nil
	}
	if err := printRefused(c, d); err != nil {
		return err
	}
	if d.Kind == membership.Planned {
		return dryRun(d)
	}
	return fmt.Errorf("nothing was requested: %s would be refused", asked(q))
}

// inTheWay is what comes before a request, an operation or another request.
func inTheWay(in membership.Inputs, q membership.Request) error {
	switch {
	case in.Open != nil:
		return fmt.Errorf("nothing was requested: operation %s (%s) by %s has been open since %s: suffrage operations show %[1]s",
			in.Open.ID, in.Open.Title(), in.Open.By, view.Timestamp(in.Open.Begun))
	case in.Request != nil && q.Displaces(*in.Request):
	case in.Request != nil:
		return fmt.Errorf("nothing was requested: there is already a request since %s: %s; %s", view.Timestamp(in.Request.At), in.Request, lifts(*in.Request))
	}
	return nil
}

// printRefused is the answer where nothing is asked for: the plan where there is
// one, else why there is none.
func printRefused(c *cobra.Command, d membership.Decision) error {
	if wantsJSON(c) {
		return view.WriteJSON(c.OutOrStdout(), d)
	}
	if d.Plan != nil {
		view.PrintSteps(c.OutOrStdout(), d.Plan)
	} else {
		view.PrintRefusals(c.OutOrStdout(), d.Refusals, d.At)
	}
	return nil
}

func dryRun(d membership.Decision) error {
	if d.Mode == membership.UnknownMode {
		return errors.New("nothing was requested: etcd cannot be read; run: suffrage status")
	}
	return fmt.Errorf("nothing was requested: the mode is %s; first run: suffrage mode %s", d.Mode, membership.Active)
}

// asked is what a request asks for, without who does.
func asked(q membership.Request) string {
	return strings.TrimSuffix(q.String(), ", asked for by "+q.By)
}

func printAsked(c *cobra.Command, op membership.Operation) error {
	r := view.NewOperationRecord(op, time.Now())
	if err := printResult(c, r, r.Print); err != nil {
		return err
	}
	if op.Outcome != membership.Completed {
		return fmt.Errorf("operation %s ended %s", op.ID, op.Outcome)
	}
	return nil
}
