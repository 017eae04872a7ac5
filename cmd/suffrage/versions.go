package main

import (
	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
)

func newVersionsCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "versions",
		Short: "Show which versions run on each host, and since when",
		Long: `Shows the versions of Suffrage, etcd, K3s and the kernel on each host, since when
they run, and how old the report is. A "*" marks a version of Suffrage that this
fleet has not yet run in dry-run.

It asks etcd and the agents, and works without a quorum. If an agent does not answer,
it shows what the controller on this host recorded last. It changes nothing.`,
		Example: "  suffrage versions\n  suffrage versions -o json",
		Args:    cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			f.CheckSplit(c.Context())
			stop := f.ReportSlowGather()
			v, err := view.ReadVersions(c.Context(), f)
			stop()
			if err != nil {
				return err
			}
			return printResult(c, v, v.Print)
		}),
	}
}
