package main

import (
	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/fleet"
)

func newClusterCancelDowngradeCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "cancel-downgrade",
		Short: "Cancel an open downgrade of etcd",
		Long: `While an etcd downgrade is open, Suffrage changes no members (downgrade-open).
This command cancels it, like etcdctl downgrade cancel, which old versions of
etcdctl lack. Members that already run the lower version keep running.

Exit codes: 0 cancelled; 1 not cancelled, with the reason; 2 wrong arguments or
settings.`,
		Example: "  suffrage cluster cancel-downgrade",
		Args:    cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			ctx, cancel := f.WithTimeout(c.Context())
			defer cancel()
			r, err := f.KV.Downgrade(ctx, clientv3.DowngradeCancel, "")
			if err != nil {
				return f.Explain(err)
			}
			return printResultf(c, map[string]string{"cluster_version": r.Version}, "no downgrade is open; the cluster's version is %s\n", r.Version)
		}),
	}
}
