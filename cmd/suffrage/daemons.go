package main

import (
	"github.com/spf13/cobra"

	"suffrage/internal/daemon"
)

// These are empty in the released program. Only lab.go adds to them.
var (
	extraAgentParts      []daemon.AgentPart
	extraControllerParts []daemon.ControllerPart
)

func newAgentCmd() *cobra.Command {
	var hold bool
	c := &cobra.Command{
		Use:   "agent",
		Short: "Measure this host and its connections to the others",
		Long: `Run this on every host, usually as suffrage-agent.service. It measures round trips
to the other listed hosts, fsync and commit times of the disk, memory and
restarts. Other listed hosts read the samples over TLS. The agent decides
nothing.

The settings turn on more:
  agent.unit       starts, fences and retires this host's etcd server, when hosts of
                   the host list order it (docs/reference/protocol.md)
  agent.reboot     lets 'suffrage host reboot' reboot this host
  agent.fleetlock  answers systems that update themselves and ask before they reboot
  etcd.endpoints   on a voter, saves snapshots at the times in snapshots.at
  endpoint.listen  connects etcd clients on this host, such as a Kubernetes API
                   server, to a voter (docs/6-other/endpoint.md)
  endpoint.client_port
                   serves the clients of suffrage client add
  endpoint.kubernetes
                   connects clients of Kubernetes on this host to an API server that
                   answers

/metrics, /livez and /readyz are on the address in agent.metrics.

Exit codes: 0 stopped normally; 1 it could not listen, agent.unit cannot be used,
or a disk still hung at the end; 2 wrong settings, key or host list.`,
		Example: "  suffrage agent --config /etc/suffrage/suffrage.yaml",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if hold {
				return daemon.RunHold(c.Context(), newLog(c))
			}
			return daemon.RunAgent(c.Context(), configPath(c), newLog(c), extraAgentParts...)
		},
	}
	c.Flags().BoolVar(&hold, "hold", false, "only delay this host's writes while the leader moves; suffrage-hold.service runs this")
	c.Flags().Lookup("hold").Hidden = true
	return c
}

func newControllerCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "controller",
		Short: "Decide which hosts vote; the elected controller acts",
		Long: `Run this on voter hosts, usually as suffrage-controller.service. The controllers
elect a leader through etcd, and the others wait. The leader reads all agents and
etcd every few seconds and decides. It changes only what the mode allows (suffrage
mode). It logs each change of decision and saves the inputs for suffrage replay.

/metrics, /livez, /readyz and /decision are on the address in controller.metrics.
The web UI is on the address in controller.page.listen.

If a controller cannot take part in the election, it logs the reason and tries
again. Usual reasons are a full database, a lost quorum or a refused certificate.

A controller that loses leadership ends with exit code 1, and systemd restarts it.
With a Kubernetes API server, a leader also ends if that server has not answered
for a minute and another controller waits.`,
		Example: "  suffrage controller --config /etc/suffrage/suffrage.yaml",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return daemon.RunController(c.Context(), configPath(c), newLog(c), extraControllerParts...)
		},
	}
}

func newMemberCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "member",
		Short: "Run this host's etcd server",
		Long: `Runs etcd with the settings in the section "member". Their defaults are
  name                        host
  data_dir                    etcd under data
  listen_peer, listen_client  https on its address in the host list, 2380, 2379
  ca, cert, key               ca.crt, host.crt and host.key in dir

It does not start etcd if the data directory is empty, for example because a disk
is not mounted. To create a new cluster, use suffrage cluster create. When Suffrage
gives this host a vote, etcd starts with an empty directory and joins the members
in data/join.json.

It also does not start etcd if
  - this host is fenced (data/fence.json), because it has no vote
  - the datastore belongs to another host, for example on a copied disk
  - suffrage cluster reset has replaced the cluster; it waits during the reset
  - the data differ from those of most voters; only small databases are compared

If this host's member was removed from the cluster, the command fences the host
and moves the datastore aside.

Exit codes: 0 stopped normally; 1 etcd could not start or ended by itself, with
the reason; 2 wrong settings; 3 fenced, of another host, of a cluster that was
replaced, or with damaged data.`,
		Example: `  suffrage member`,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return daemon.RunMember(c.Context(), configPath(c), newLog(c))
		},
	}
	return c
}

func newAddressCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "address",
		Short: "Hold the virtual IP while this host may",
		Long: `Run this as suffrage-address.service on every host that may have the virtual IP in
the settings. The hosts agree through etcd on the one that has it. That host must
answer at the ports in address.serves, and must not be in maintenance (suffrage
host down). The address moves only if its host cannot hold it any more.

The kernel removes the address if this process does not renew it in time. Only then
another host takes it. So it is never on two hosts.

With --target, systemd starts that unit when this host has taken the address, and
stops it before the address moves to another host (docs/6-other/address.md).

The process needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW. It reads the
address only from a file that belongs to root.

Exit codes: 0 stopped normally, and the address was given away; 1 the address could
not be removed from this host; 2 wrong settings, key or host list.`,
		Example: "  suffrage address --config /etc/suffrage/suffrage.yaml",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return daemon.RunVirtualIP(c.Context(), configPath(c), c.Flag("target").Value.String(), newLog(c))
		},
	}
	c.Flags().String("target", "", "a unit of systemd that is active while this host has the address, such as suffrage-address.target")
	return c
}
