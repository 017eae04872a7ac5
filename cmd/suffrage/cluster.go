package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership/etcd"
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
			stop := noteSlow(c, "Waiting for etcd")
			v := f.ViewEtcd(c.Context())
			stop()
			if v.Error != "" {
				return fmt.Errorf("membership-unknown: %s", v.Error)
			}
			if v.ClusterID != args[0] {
				return config.Invalid(fmt.Errorf("the running cluster is %s, not %s; nothing was changed", v.ClusterID, args[0]))
			}
			var voters []string
			for _, m := range v.Voters() {
				voters = append(voters, m.ID)
			}
			ctx, cancel := f.WithTimeout(c.Context())
			defer cancel()
			notes, err := etcd.CancelRestoredWork(ctx, f.KV, time.Now().UTC())
			if err != nil {
				return f.Explain(err)
			}
			for _, note := range notes {
				fmt.Fprintln(c.ErrOrStderr(), view.Wrap(note, ""))
			}
			if err := etcd.Accept(ctx, f.KV, v.ClusterID, voters, time.Now().UTC()); err != nil {
				return f.Explain(err)
			}
			return printResultf(c, map[string]any{"cluster_id": v.ClusterID, "voters": voters}, "accepted cluster %s with %d voters; measurements start again\n", v.ClusterID, len(voters))
		}),
	})
	return c
}
