package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

func newHostRebootCmd() *cobra.Command {
	var length time.Duration
	c := &cobra.Command{
		Use:   "reboot HOST",
		Short: "Reboot a host, if the fleet can do without it, and wait until it is healthy",
		Long: `Does what 'suffrage host down' does, reboots the host, and then does what
'suffrage host up' does. The settings of the host must allow it: agent.reboot.

On the host itself the command ends with the reboot. Then run 'suffrage host up HOST'
afterwards. After Ctrl-C the host stays marked as down, and that command continues.

Exit codes: 0 the host has rebooted and is healthy; 1 not so, with the reason; 2 wrong
arguments or settings.`,
		Example:           `  suffrage host reboot h2 --reason "new kernel"`,
		Args:              exactly("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			if err := downtimeLength(c, length); err != nil {
				return err
			}
			return saying(c, args, func(f *fleet.Client, s said) error {
				d, err := takeDown(c, f, membership.Downtime{Host: args[0], By: s.By, Reason: s.Reason, Task: string(membership.Reboot)}, length, func(ctx context.Context, o *control.Operator, _ membership.Inputs, d membership.Downtime) error {
					if d.Boot == "" {
						return fmt.Errorf("nobody could tell when %s has rebooted: its agent does not answer, or is older than this program: suffrage explain %[1]s", d.Host)
					}
					err := o.Hosts.Order(ctx, d.Host, control.Order{Verb: membership.Reboot, Term: o.Journal.Term(), Operation: d.ID()})
					if err == nil || errors.Is(err, control.ErrUnknown) { // it may have been quick
						return nil
					}
					return &exitError{exitFailed, err} // it says all, and etcd has no part in it
				})
				if err != nil {
					return err
				}
				fmt.Fprintf(c.ErrOrStderr(), "%s reboots\n", args[0])
				if _, err := awaitUp(c.Context(), f, progressOf(c), args[0]); err != nil {
					return err
				}
				return bringUp(c, f, args[0], &d, false, s)
			})
		},
	}
	c.Flags().DurationVar(&length, "for", 15*time.Minute, "when it should be back, 1m to 720h from now")
	waitFlag(c)
	drainFlags(c)
	sayFlags(c)
	return c
}

// rebooter is how the agent reboots this host, nil if the settings do not allow it.
func rebooter(s settings.Settings) func(context.Context, string) error {
	if !s.Agent.Reboot {
		return nil
	}
	return func(ctx context.Context, downtime string) error {
		task, err := downtimeTask(ctx, s, downtime)
		if err == nil && task != string(membership.Reboot) {
			err = fmt.Errorf("etcd does not say that %s is to reboot: it is down on purpose for something else", s.Host)
		}
		if err != nil {
			return err
		}
		return host.Reboot(ctx)
	}
}

// downtimeTask is what this host is down for. The agent asks the fleet's etcd itself, so another host's key
// alone causes nothing here.
func downtimeTask(ctx context.Context, s settings.Settings, downtime string) (string, error) {
	s = s.Refreshed()
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return "", err
	}
	client, err := s.Etcd.Client()
	if err != nil {
		return "", err
	}
	defer client.Close()
	if err := etcd.CheckAccepted(ctx, client); err != nil {
		return "", err
	}
	d, err := etcd.LoadDowntime(ctx, client)
	if err == nil && (d == nil || d.Host != s.Host || d.ID() != downtime) {
		err = fmt.Errorf("etcd does not say that %s is down on purpose for %s", s.Host, downtime)
	}
	if err != nil {
		return "", err
	}
	return d.Task, nil
}

// runProgram starts the owner's program that this host is down for.
func runProgram(ctx context.Context, s settings.Settings, downtime string) error {
	task, err := downtimeTask(ctx, s, downtime)
	if err != nil {
		return err
	}
	name, runs := strings.CutPrefix(task, string(membership.RunProgram)+" ")
	if !runs {
		return fmt.Errorf("etcd does not say that %s is to run a program: it is down on purpose for something else", s.Host)
	}
	return host.Program{Name: name}.Run(ctx)
}

func programRan(ctx context.Context, program string) (membership.Ran, error) {
	return host.Program{Name: program}.Ran(ctx)
}
