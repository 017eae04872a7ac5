package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/membership"
)

func newPlanCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "plan",
		Short: "Show the next operation, or why there is none",
		Long: `Decides from new measurements and prints the planned steps, or each refusal with
what would resolve it. It changes nothing.`,
		Example: "  suffrage plan\n  suffrage plan -o json | jq -r '.refusals[].code'",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return useState(c, func(_ *fleet.Client, l fleet.State) error { return printDecision(c, l.Decision) })
		},
	}
}

func printDecision(c *cobra.Command, d membership.Decision) error {
	if wantsJSON(c) {
		return printJSON(c.OutOrStdout(), d)
	}
	showPlan(c.OutOrStdout(), d, d.At)
	return nil
}

func showPlan(w io.Writer, d membership.Decision, now time.Time) {
	headline(w, d, now)
	printLeadership(w, d, now)
	if d.Plan == nil {
		return
	}
	fmt.Fprintf(w, "\nsteps (%s: none is taken):\n", d.Mode)
	for _, s := range d.Plan.Steps {
		fmt.Fprintf(w, "%2d  %s\n", s.Number, s.Text)
	}
	switch {
	case len(d.Plan.Ranked) == 0:
		return
	case d.Plan.Change() == membership.Shrink:
		fmt.Fprintln(w, "\nvoters that may lose their vote, in this order:")
	default:
		fmt.Fprintln(w, "\ncandidates, best first:")
	}
	for _, r := range d.Plan.Ranked {
		fmt.Fprintln(w, wrapOn(w, r, "  "))
	}
}
