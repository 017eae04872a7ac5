package main

import (
	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
)

func newExplainCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "explain HOST",
		Short: "Show all measurements of one host, with their limits",
		Long: `Shows each measurement with its limit, how much room is left, and how long it has
been so. It also shows whether the agent's probe or etcd's own metrics decided,
and what ranks the host among the candidates.

The host's record follows: how long each signal was over its limit in the last
two days, and when the host was absent. Older agents keep no record.

It changes nothing.`,
		Example:           "  suffrage explain h3\n  suffrage explain h3 -o json",
		Args:              exactly("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			return useState(c, func(f *fleet.Client, l fleet.State) error {
				if err := f.CheckHosts(args[:1]); err != nil {
					return err
				}
				e := view.Explain(l, args[0])
				return printResult(c, e, e.Print)
			})
		},
	}
}
