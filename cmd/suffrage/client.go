package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
)

func newClientCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "client",
		Short: "Let etcdctl, Patroni and other clients use a key prefix",
		Long: `A client connects to the hosts that have endpoint.client_port, over gRPC or JSON.
It can use the keys under its prefix and its own leases. It cannot compact, save
snapshots or change members. etcd's members do not accept its certificate.`,
		Example: "  suffrage client add patroni --prefix /service/\n  suffrage client list",
		Args:    cobra.NoArgs,
	}
	c.AddCommand(newClientAddCmd(), newClientListCmd(), newClientRemoveCmd())
	return c
}

func newClientAddCmd() *cobra.Command {
	var n action.NewClient
	c := &cobra.Command{
		Use:   "add NAME --prefix PREFIX",
		Short: "Issue a client certificate, and print the client's settings",
		Long: `Writes client.key, client.crt and ca.crt into a directory, and prints the settings
for etcdctl and Patroni. The files work on any machine that reaches the hosts.

Run it again with the same directory to renew the client, to change its prefix, or
to get ca.crt after the CA was replaced. The key stays the same.`,
		Example: `  suffrage client add patroni --prefix /service/ --dir /etc/patroni/etcd
  eval "$(suffrage client add anna --prefix /test/ --validity 24h)"`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeClients,
		RunE: func(c *cobra.Command, args []string) error {
			if n.Prefix == "" {
				return config.Invalid(errors.New("add the keys that the client may use, such as --prefix /service/"))
			}
			n.Name, n.Dir = args[0], cmp.Or(n.Dir, args[0])
			return useFleetAs(c, nil, func(f *fleet.Client, actor action.Actor) error {
				added, err := action.AddClient(c.Context(), f, actor, n)
				if err != nil {
					return err
				}
				added.PrintNotes(c.ErrOrStderr())
				return printResult(c, added, added.Print)
			})
		},
	}
	c.Flags().StringVar(&n.Prefix, "prefix", "", "beginning of the client's keys, with a slash at the end")
	c.Flags().StringVar(&n.Dir, "dir", "", "directory for the client's files (default ./NAME)")
	c.Flags().DurationVar(&n.Validity, "validity", 10*365*24*time.Hour, "how long the client has access, 1h to 87600h")
	actorFlags(c)
	return c
}

func newClientListCmd() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the clients, and the hosts that serve them",
		Example: "  suffrage client list\n  suffrage client list -o json | jq -r '.endpoints[].url'",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return useFleet(c, func(f *fleet.Client) error {
				list, err := action.ListClients(c.Context(), f)
				if err != nil {
					return err
				}
				return printResult(c, list, list.Print)
			})
		},
	}
}

func newClientRemoveCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "remove NAME",
		Short: "Revoke a client's certificate",
		Long: `All endpoints refuse the client within seconds, and end its watches. The keys under
its prefix stay. Other clients are not affected.`,
		Example:           `  suffrage client remove anna --reason "laptop lost"`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeClients,
		RunE: func(c *cobra.Command, args []string) error {
			return useFleetAs(c, nil, func(f *fleet.Client, actor action.Actor) error {
				gone, err := action.RemoveClient(c.Context(), f, actor, args[0])
				if err != nil {
					return err
				}
				return printResultf(c, gone, "Removed client %s. The keys under %s stay.\n", gone.Name, gone.Prefix)
			})
		},
	}
	actorFlags(c)
	return c
}

func completeClients(c *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	if f, err := fleet.Open(configPath(c), nil); err == nil {
		defer f.Close()
		ctx, cancel := context.WithTimeout(c.Context(), fleet.SlowAfter)
		defer cancel()
		list, _ := action.ListClients(ctx, f) // without etcd there is nothing to offer
		for _, client := range list.Clients {
			names = append(names, client.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
