package main

import (
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/owner/firewall"
)

func newHostFirewallCmd() *cobra.Command {
	var guests firewall.Guests
	c := &cobra.Command{
		Use:   "firewall [nftables|ufw|firewalld]",
		Short: "Print the firewall rules that this host needs",
		Long: `Prints rules that open this host's ports to the hosts of the fleet and to all
K3s servers, and close them for everybody else. It changes nothing, and needs no
quorum. Without the name of a firewall it lists the ports.

The rules name only the ports of Suffrage and etcd, so ssh stays as it is. They
open the port of K3s's API server too, but close it for nobody. Do not enable
ufw or firewalld with only these rules: that can block ssh and your pods.

A new host must reach the others before it is on the host list. So add its
address or its network with --allow, and load the rules on every host.
docs/2-install/firewall.md shows how.`,
		Example: `  sudo suffrage host firewall
  sudo suffrage host firewall nftables --allow 192.168.50.14
  sudo suffrage host firewall ufw --clients 10.42.0.0/16`,
		ValidArgs: slices.Sorted(maps.Keys(firewall.Formats)),
		Args:      cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			write := firewall.Describe
			if len(args) == 1 {
				if write = firewall.Formats[args[0]]; write == nil {
					return config.Invalid(advice.Errorf("name nftables, ufw or firewalld; for another firewall, list the ports: %s",
						advice.Sudo("suffrage host firewall")))
				}
			}
			rules, err := firewall.Read(c.Context(), configPath(c), guests, progressOf(c))
			if err != nil {
				return err
			}
			return printResult(c, rules, func(w io.Writer) { write(w, rules) })
		},
	}
	c.Flags().StringSliceVar(&guests.Hosts, "allow", nil, "addresses or networks of hosts that will join")
	c.Flags().StringSliceVar(&guests.Clients, "clients", nil, "addresses or networks of clients, such as Prometheus")
	for _, flag := range []string{"allow", "clients"} {
		_ = c.RegisterFlagCompletionFunc(flag, cobra.NoFileCompletions) // the flag exists
	}
	return c
}
