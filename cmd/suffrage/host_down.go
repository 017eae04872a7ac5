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
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/control"
)

// The shortest and the longest time that a host may be down on purpose.
const (
	shortestDowntime = time.Minute
	longestDowntime  = 30 * 24 * time.Hour
)

func downtimeLength(c *cobra.Command, length time.Duration) error {
	if length < shortestDowntime || length > longestDowntime {
		return config.Invalid(fmt.Errorf("--for %s: allowed are 1m to 720h", length))
	}
	if wait, _ := c.Flags().GetDuration("wait"); wait < 0 || wait > longestDowntime {
		return config.Invalid(fmt.Errorf("--wait %s: allowed are 0s to 720h", wait))
	}
	return nil
}

func newHostDownCmd() *cobra.Command {
	var length time.Duration
	c := &cobra.Command{
		Use:   "down HOST",
		Short: "Take a host down on purpose, if the fleet can do without it",
		Long: `Run this before you reboot a host, switch it off or stop its etcd. It refuses if the
others could not serve without it. Otherwise it moves etcd's leader and the clients
of datastore endpoints to other hosts, and ends when you may switch the host off.

Only one host may be down at a time. Until you run 'suffrage host up HOST', no vote
moves, and there are no alerts about this host. If it is not back in time, Suffrage
tells you and removes nothing. To give it more time, run the command again.

With Kubernetes it also cordons the host's Node and evicts its pods, as kubectl drain
does. Disruption budgets are kept. Pods of DaemonSets and static pods stay. It refuses
if a pod has no controller that starts it elsewhere. It also refuses if a pod would
lose data in an emptyDir volume, unless you say --delete-emptydir-data. Pods have 5
minutes to end, or the time of --wait if that is longer. The settings below
'kubernetes' have defaults for both flags.

With --wait it does not refuse at once, but waits until the fleet can do without the
host. That is for scripts that take down one host after the other.

It works in every mode, also for hosts without a vote, while Suffrage is paused, and
without a controller. Ctrl-C takes everything back except the leader move.

Exit codes: 0 the host may be switched off; 1 it may not, with the reason; 2 wrong
arguments or settings.`,
		Example:           "  suffrage host down h2 --for 2h --reason \"new SSD\"\n  suffrage host down h2 --wait 30m && systemctl poweroff",
		Args:              exactly("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			if err := downtimeLength(c, length); err != nil {
				return err
			}
			return saying(c, args, func(f *fleet.Client, s said) error {
				d, err := takeDown(c, f, membership.Downtime{Host: args[0], By: s.By, Reason: s.Reason}, length, nil)
				if err != nil {
					return err
				}
				return printResultf(c, view.HostDown{Downtime: &d, Refusals: []membership.Refusal{}}, "you may switch %s off; it should be back by %s\nwhen it runs again: %s\n", d.Host, view.Timestamp(d.Until), d.BackUp())
			})
		},
	}
	c.Flags().DurationVar(&length, "for", time.Hour, "when it should be back, 1m to 720h from now")
	waitFlag(c)
	drainFlags(c)
	sayFlags(c)
	return c
}

func waitFlag(c *cobra.Command) {
	c.Flags().Duration("wait", 0, "how long to wait until the fleet can do without the host")
}

// takeDown is what the owner's commands do with the Maintainer.
func takeDown(c *cobra.Command, f *fleet.Client, want membership.Downtime, length time.Duration, off control.SwitchOff) (membership.Downtime, error) {
	host := want.Host
	wait, _ := c.Flags().GetDuration("wait")
	l, err := f.Inspect(c.Context())
	if err == nil {
		err = listed(l.Inputs, host)
	}
	if err != nil {
		return membership.Downtime{}, err
	}
	h, _ := l.Inputs.View.HostNamed(host)
	if lacks := membership.Work(want.Task).Unable(h); lacks != "" {
		return membership.Downtime{}, fmt.Errorf("nothing was done: %s", lacks)
	}
	m := f.Maintainer(progressOf(c))
	m.Workloads = f.Workloads(drainingAs(c, f.Settings, wait))
	var d membership.Downtime
	err = untilSpare(c.Context(), host, wait, m.Tell, func() (err error) {
		d, err = m.Down(c.Context(), want, length, off)
		return err
	})
	if err != nil && d.Host != "" && c.Context().Err() == nil {
		m.Tell(fmt.Sprintf("%s is still marked as down; if it stays on: %s", host, d.BackUp()))
	}
	needed, isNeeded := errors.AsType[*control.NeededError](err)
	switch {
	case err == nil:
		return d, nil
	case c.Context().Err() != nil && d.Host != "":
		return d, fmt.Errorf("stopped: leave %s on; it may still be marked as down: %s", host, d.BackUp())
	case c.Context().Err() != nil && l.Inputs.Downtime != nil && l.Inputs.Downtime.Host == host:
		return d, fmt.Errorf("stopped: nothing was changed, and %s is still %s", host, l.Inputs.Downtime)
	case c.Context().Err() != nil:
		return d, fmt.Errorf("stopped: leave %s on; it is not marked as down", host)
	case isNeeded && wantsJSON(c):
		if err := view.WriteJSON(c.OutOrStdout(), view.HostDown{Downtime: nil, Refusals: needed.Refusals}); err != nil {
			return d, err
		}
	case isNeeded:
		view.PrintRefusals(c.ErrOrStderr(), needed.Refusals, needed.At)
	case errors.As(err, new(*exitError)):
		return d, err
	case undrained(err) != nil:
		return d, undrained(err)
	default:
		return d, f.Explain(err)
	}
	return d, &exitError{exitFailed, fmt.Errorf("leave %s on: the fleet cannot do without it now", host)}
}

// untilSpare calls down again while the fleet needs the host, for as long as wait says.
func untilSpare(ctx context.Context, host string, wait time.Duration, tell func(string), down func() error) error {
	end, told := time.Now().Add(wait), ""
	for {
		err := down()
		why := ""
		if needed, is := errors.AsType[*control.NeededError](err); is {
			why = refused(needed.Refusals[0]) // without figures, which change all the time
		} else if errors.As(err, new(*control.PlaceError)) {
			why = "place"
		}
		if why == "" || !time.Now().Add(lookEvery).Before(end) {
			return err
		}
		if why != told {
			tell(fmt.Sprintf("Waiting until the fleet can do without %s (timeout %s): %v", host, wait, err))
			told = why
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(lookEvery):
		}
	}
}

// progressOf prints progress.
func progressOf(c *cobra.Command) fleet.Progress {
	return func(text string) { fmt.Fprintln(c.ErrOrStderr(), text) }
}

// listed refuses a host that a look did not find. Without agents only etcd knows them.
func listed(in membership.Inputs, host string) error {
	if _, there := in.View.HostNamed(host); there || in.View.Error != "" || in.Downtime != nil && in.Downtime.Host == host {
		return nil
	}
	var names []string
	for _, h := range in.View.Hosts {
		names = append(names, h.Name)
	}
	return config.Invalid(fmt.Errorf("host %q is not in the fleet; it has: %s", host, strings.Join(names, ", ")))
}
