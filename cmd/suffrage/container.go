package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/host/container"
	"suffrage/internal/host/services"
	"suffrage/internal/host/stop"
	"suffrage/membership/host"
)

func newContainerCmd() *cobra.Command {
	c := &cobra.Command{
		Use:     "container",
		Short:   "Run K3s and Suffrage in containers, without systemd",
		Long:    "You run setup once on each host. The file that it writes runs the other commands.\nSee docs/2-install/docker.md.",
		Example: "  suffrage container k3s /bin/k3s server --cluster-init",
	}
	c.AddCommand(newContainerSetupCmd(), newContainerServiceCmd(), newContainerK3sCmd(), newContainerServicesCmd(), newContainerInstallCmd())
	return c
}

// withContainer gives the body of a command the options of a manager.
func withContainer(run func(*cobra.Command, container.Options, []string) error) runFunc {
	return func(c *cobra.Command, args []string) error {
		program, err := os.Executable()
		if err != nil {
			return err
		}
		return run(c, container.Options{Data: container.Data, Program: program, Output: os.Stderr, Log: newLog(c)}, args)
	}
}

func newContainerK3sCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "k3s PROGRAM server [FLAG...]",
		Short: "Run K3s as a server, or as an agent while this host is fenced",
		Long: `This is the entry point of K3s's container. It reads the fence before every
start of K3s. Without the fence it runs the given command line. With the fence
it runs the K3s agent, with the settings of the server.

It restarts K3s when that exits. It also starts and stops K3s for Suffrage's
agent, and tells it the container's memory limit.

K3s gets the value of --server as K3S_URL, so that a swap can name another
server. SUFFRAGE_NODE_NAME is the Node's name, unless K3s's settings have one.`,
		Example: "  suffrage container k3s /bin/k3s server --cluster-init",
		Args:    cobra.MinimumNArgs(1),
		RunE: withContainer(func(c *cobra.Command, o container.Options, command []string) error {
			return container.RunK3s(c.Context(), o, command)
		}),
	}
	c.Flags().SetInterspersed(false) // the other flags are K3s's
	return c
}

func newContainerServicesCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "services",
		Short: "Run Suffrage's services beside K3s's container",
		Long: `This is the main process of Suffrage's container. After suffrage init or join it
runs the agent, the controller and, on one host, the certificate authority. They
run in the network namespace of K3s's container.

Exit codes: 0 stopped normally; 1 it could not start, or K3s's container has a
new network namespace, which it enters at its next start.`,
		Example: "  suffrage container services",
		Args:    cobra.NoArgs,
		RunE: withContainer(func(c *cobra.Command, o container.Options, _ []string) error {
			return container.RunServices(c.Context(), o)
		}),
	}
}

func newContainerServiceCmd() *cobra.Command {
	var now bool
	c := &cobra.Command{
		Use:   "service start|stop|restart|enable|disable SERVICE...",
		Short: "Start or stop a service in the containers, as systemctl does",
		Long: `The services are k3s, k3s-agent, suffrage-agent, suffrage-controller and
suffrage-authority. Their containers keep running, and so do the pods. The fence
still decides whether K3s may start as a server.

This does not check the quorum. Before you stop a voter, run suffrage host down.`,
		Example: "  suffrage container service restart k3s",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if !slices.Contains([]string{"start", "stop", "restart", "enable", "disable"}, args[0]) {
				return config.Invalid(fmt.Errorf("%.40q is unknown; usage: %s", args[0], c.UseLine()))
			}
			if !container.Inside() {
				return config.Invalid(errors.New("this is no container of Suffrage: use systemctl"))
			}
			var units []string
			for _, name := range args[1:] {
				units = append(units, strings.TrimSuffix(name, ".service")+".service")
			}
			done := noteSlow(c, "Waiting for "+strings.Join(args[1:], ", "))
			err := controlServices(c.Context(), args[0], now, units)
			if done(); err != nil {
				return err
			}
			return printResultf(c, map[string][]string{"services": units}, "done: %s\n", strings.Join(args, " "))
		},
	}
	c.Flags().BoolVar(&now, "now", false, "with enable or disable, also start or stop it")
	return c
}

func controlServices(ctx context.Context, verb string, now bool, units []string) error {
	var typed []services.Unit // the owner has typed their names, as with systemctl
	for _, name := range units {
		typed = append(typed, services.Server(name, stop.Confirmed()))
	}
	switch {
	case verb == "enable" && now:
		return services.Local().EnableAndStart(ctx, units...)
	case verb == "disable" && now:
		return services.Local().DisableAndStop(ctx, typed...)
	case verb == "enable", verb == "disable":
		return services.Local().SetEnabled(ctx, verb == "enable", units...)
	}
	return services.Local().Run(ctx, host.Job(verb), typed...)
}

func newContainerInstallCmd() *cobra.Command {
	return &cobra.Command{
		Use:     "install DIR",
		Short:   "Copy this binary to a volume of K3s's container",
		Example: "  suffrage container install /opt/suffrage",
		Args:    cobra.ExactArgs(1),
		RunE: withContainer(func(c *cobra.Command, o container.Options, args []string) error {
			path, err := container.Install(o.Program, args[0])
			if err != nil {
				return err
			}
			return printResult(c, map[string]string{"path": path}, func(w io.Writer) { fmt.Fprintln(w, "wrote", path) })
		}),
	}
}
