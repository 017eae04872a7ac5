package main

import (
	"io"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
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
	return printResult(c, d, func(w io.Writer) { view.PrintDecision(w, d, d.At) })
}
