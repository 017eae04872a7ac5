package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/action"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/internal/setup"
	"suffrage/internal/view"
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

func newClusterReaddressCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "readdress",
		Short: "Give this host its new address, also in its etcd datastore",
		Long: `Use this after hosts got new addresses, for example after a change of subnet. Run it on
each of them, first on the one on which 'suffrage init' was typed. A host without a vote
follows its address by itself within minutes.

It tells the fleet's authority the new address and gets a new certificate. On a host with
a vote it then stops etcd, writes the new addresses of all members, and starts it. If
most voters still answer, it tells them the new address instead: do one host after the
other. Votes and data stay as they are.

In a fleet without a signed list, first correct the roster, the settings and the
certificates. Then run this on every host while its member is stopped.

Exit codes: 0 written, or nothing to write; 1 nothing was changed, because the member
runs, a host was not found, or the authority does not answer; 2 wrong options or settings,
or not root.`,
		Example: "  sudo suffrage cluster readdress\n  sudo suffrage cluster readdress --authority 10.2.0.1",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := settings.Load(configPath(c))
			if err != nil {
				return err
			}
			if _, _, listed := s.ListEntry(); listed {
				if os.Geteuid() != 0 {
					return config.Invalid(fmt.Errorf("only root can move a host: sudo %s", c.CommandPath()))
				}
				to, err := setup.Readdress(c.Context(), s, c.Flag("address").Value.String(), c.Flag("authority").Value.String(), progressOf(c))
				if err != nil {
					return err
				}
				return printResultf(c, map[string]any{"host": s.Host, "address": to}, "%s is at %s\n", s.Host, to)
			}
			moved, err := setup.RewriteDatastore(s)
			if err != nil {
				return err
			}
			if wantsJSON(c) {
				written := map[string]string{}
				for _, l := range moved {
					written[l.ID] = l.PeerURLs[0]
				}
				return view.WriteJSON(c.OutOrStdout(), map[string]any{"members": written})
			}
			if len(moved) == 0 {
				fmt.Fprintln(c.OutOrStdout(), "nothing to write: every member is listed at the address of a host")
			}
			for _, l := range moved {
				fmt.Fprintf(c.OutOrStdout(), "%s is at %s\n", l.Name, l.PeerURLs[0])
			}
			return nil
		},
	}
	c.Flags().String("address", "", "this host's new address (default: detected)")
	c.Flags().String("authority", "", "new address of the host with the fleet's authority, if that has moved too")
	return c
}
