package main

import (
	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/action"
	"suffrage/internal/fleet"
)

func newClusterCmd() *cobra.Command {
	c := &cobra.Command{Use: "cluster", Short: "Create or repair an etcd cluster that Suffrage runs", Example: `  suffrage cluster create
  suffrage cluster reset --from latest
  suffrage cluster accept 8e9e05c52164694d`}
	c.AddCommand(newClusterCreateCmd(), newClusterResetCmd(), newClusterReaddressCmd(), newClusterCancelDowngradeCmd())
	c.AddCommand(&cobra.Command{
		Use:   "accept CLUSTER-ID",
		Short: "Accept the new cluster after a restore or reset",
		Long: `A restore or a reset makes a new cluster with a new ID. Until you accept it,
Suffrage refuses every operation (cluster-replaced). The refusal shows the ID. The
command changes nothing if another cluster is running.

A snapshot can bring back old work. So the command stops a running rollout and
cancels an open request.

Exit codes: 0 accepted; 1 not accepted, with the reason; 2 wrong settings, or
another cluster is running.`,
		Example: "  suffrage cluster accept 8e9e05c52164694d",
		Args:    exactly("CLUSTER-ID"),
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, args []string) error {
			voters, err := action.AcceptCluster(c.Context(), f, args[0])
			if err != nil {
				return err
			}
			return printResultf(c, map[string]any{"cluster_id": args[0], "voters": voters}, "accepted cluster %s with %d voters; measurements start again\n", args[0], len(voters))
		}),
	})
	return c
}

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
