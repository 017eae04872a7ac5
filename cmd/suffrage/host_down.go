package main

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// runMaintenance reads the flags of a command that takes a host down.
func runMaintenance(c *cobra.Command, args []string, length time.Duration, do func(*fleet.Client, action.Maintenance) error) error {
	if length < action.ShortestDowntime || length > action.LongestDowntime {
		return config.Invalid(fmt.Errorf("--for %s: allowed are 1m to 720h", length))
	}
	wait, _ := c.Flags().GetDuration("wait")
	if wait < 0 || wait > action.LongestDowntime {
		return config.Invalid(fmt.Errorf("--wait %s: allowed are 0s to 720h", wait))
	}
	return useFleetAs(c, args, func(f *fleet.Client, actor action.Actor) error {
		m := action.Maintenance{Actor: actor, Host: args[0], For: length, Wait: wait, Drain: drainOptions(c, f.Settings, wait)}
		err := do(f, m)
		if offersRisk(c, m, err) {
			if m, err = perform(c, f, action.RiskCrashes{Maintenance: m}); err == nil {
				err = do(f, m)
			}
		}
		if refusal, ok := errors.AsType[*action.RefusedError](err); ok && wantsJSON(c) {
			return cmp.Or(view.WriteJSON(c.OutOrStdout(), view.HostDown{Refusals: refusal.Decision.Refusals}), refusal.Err)
		}
		return err
	})
}

// offersRisk reports whether the owner may overrule a refused maintenance by a phrase. A script never may.
func offersRisk(c *cobra.Command, m action.Maintenance, err error) bool {
	refused, is := errors.AsType[*action.RefusedError](err)
	return is && action.AreOnlyAboutCrashes(refused.Decision.Refusals) && m.Wait == 0 && atTerminal(c) && !wantsJSON(c)
}

func newHostDownCmd() *cobra.Command {
	var length time.Duration
	c := &cobra.Command{
		Use:   "down HOST",
		Short: "Take a host down for maintenance, if the quorum holds without it",
		Long: `Run this before you reboot a host, switch it off or stop its etcd. It refuses if the
others could not serve without it. Otherwise it moves etcd's leader and the clients
of datastore endpoints to other hosts, and ends when you may switch the host off.

Only one host may be down at a time. A host without a vote blocks others only for 15
minutes. If it votes, no vote moves until you run 'suffrage host up HOST'. There are
no alerts about it for the time of --for. If it is not back then, Suffrage tells you
and removes nothing. To give it more time, run the command again.

With Kubernetes it also cordons the host's Node and evicts its pods, as kubectl drain
does. Disruption budgets are kept. Pods of DaemonSets and static pods stay. It refuses
if a pod has no controller that starts it elsewhere. It also refuses if a pod would
lose data in an emptyDir volume, unless you say --delete-emptydir-data. Pods have 5
minutes to end, or the time of --wait if that is longer. The settings below
'kubernetes' have defaults for both flags.

It also refuses while another voter has crashed lately, unless the quorum holds
without both. In a terminal you can then go on by typing a phrase.

With --wait it does not refuse at once, but waits until the host can go down
safely. That is for scripts that take down one host after the other.

It works in every mode, also for hosts without a vote, while Suffrage is paused, and
without a controller. Ctrl-C undoes everything except the leader move.

Exit codes: 0 the host may be switched off; 1 it may not, with the reason; 2 wrong
arguments or settings.`,
		Example:           "  suffrage host down h2 --for 2h --reason \"new SSD\"\n  suffrage host down h2 --wait 30m && systemctl poweroff",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			return runMaintenance(c, args, length, func(f *fleet.Client, m action.Maintenance) error {
				d, err := m.Begin(c.Context(), f)
				if err != nil {
					return err
				}
				return printResultf(c, view.HostDown{Downtime: &d, Refusals: []membership.Refusal{}}, "you may switch %s off; it should be back by %s\nwhen it runs again: %s\n", d.Host, view.Timestamp(d.Until), d.UpCommand())
			})
		},
	}
	c.Flags().DurationVar(&length, "for", time.Hour, "when it should be back, 1m to 720h from now")
	waitFlag(c)
	drainFlags(c)
	actorFlags(c)
	return c
}

func waitFlag(c *cobra.Command) {
	c.Flags().Duration("wait", 0, "how long to wait until the host can go down safely")
}

// printHealthy says that a host is back, and whether the next one may go down.
func printHealthy(c *cobra.Command, f *fleet.Client, up view.HostUp) error {
	state, err := f.State(c.Context())
	switch other := membership.StillDown(state.Inputs); {
	case err != nil || state.Inputs.View.Error != "":
		return printResultf(c, up, "%s is healthy\n", up.Host)
	case other != "":
		return printResultf(c, up, "%s is healthy; %s is down, so leave the other voters on\n", up.Host, other)
	}
	return printResultf(c, up, "%s is healthy; another host may go down\n", up.Host)
}

func newHostUpCmd() *cobra.Command {
	var gone bool
	c := &cobra.Command{
		Use:   "up HOST",
		Short: "Wait until a host that was down is healthy, and end its downtime",
		Long: `Run this when the host runs again after 'suffrage host down'. It waits until the agent
and the etcd there answer and have caught up, and says what it is waiting for. Then
the next host may go down. With Kubernetes, pods may run there again, unless you
cordoned the Node yourself.

Ctrl-C ends only the waiting: the host stays marked as down. With --gone it does not
wait. That is for a host that will not come back. Its Node stays cordoned, and it keeps
its vote until you run 'suffrage remove-dead HOST'. With K3s that ends the cordon too.

Exit codes: 0 the host is healthy, or with --gone not marked as down; 1 not so, with
the reason; 2 wrong arguments or settings.`,
		Example:           "  suffrage host up h2\n  timeout 10m suffrage host up h2 || echo look at h2",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, args []string) error {
			end := action.EndMaintenance
			if gone {
				end = action.AbandonMaintenance
			}
			unknown := f.CheckHosts(args) // a host that has left the roster may still be down
			d, err := end(c.Context(), f, actor, args[0])
			if err == nil && gone && d == nil {
				err = unknown
			}
			if err != nil {
				return err
			}
			up := view.HostUp{Host: args[0], Downtime: d}
			if gone {
				return printResultf(c, up, "%s is not marked as down any more\n", up.Host)
			}
			return printHealthy(c, f, up)
		}),
	}
	c.Flags().BoolVar(&gone, "gone", false, "do not wait: the host will not come back")
	actorFlags(c)
	return c
}

func newHostRebootCmd() *cobra.Command {
	var length time.Duration
	c := &cobra.Command{
		Use:   "reboot HOST",
		Short: "Reboot a host if the quorum holds without it, and wait until it is healthy",
		Long: `Does what 'suffrage host down' does, reboots the host, and then does what
'suffrage host up' does. The host's root must allow it once, there:
  sudo suffrage config set --local agent.reboot true

On the host itself the command ends with the reboot. Then run 'suffrage host up HOST'
afterwards. After Ctrl-C the host stays marked as down, and that command continues.

Exit codes: 0 the host has rebooted and is healthy; 1 not so, with the reason; 2 wrong
arguments or settings.`,
		Example:           `  suffrage host reboot h2 --reason "new kernel"`,
		Args:              exactArgs("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			return runMaintenance(c, args, length, func(f *fleet.Client, m action.Maintenance) error {
				d, err := m.Reboot(c.Context(), f)
				if err != nil {
					return err
				}
				return printHealthy(c, f, view.HostUp{Host: m.Host, Downtime: &d})
			})
		},
	}
	c.Flags().DurationVar(&length, "for", 15*time.Minute, "when it should be back, 1m to 720h from now")
	waitFlag(c)
	drainFlags(c)
	actorFlags(c)
	return c
}

func drainFlags(c *cobra.Command) {
	c.Flags().Bool("no-drain", false, "leave the pods on the host")
	c.Flags().Bool("delete-emptydir-data", false, "evict pods although they lose data in emptyDir volumes")
}

// drainOptions is what the settings say, unless the flags say something else.
func drainOptions(c *cobra.Command, s settings.Settings, wait time.Duration) fleet.DrainOptions {
	d := fleet.DefaultDrain(s)
	d.Timeout = max(d.Timeout, wait)
	for name, value := range map[string]*bool{"no-drain": &d.Disabled, "delete-emptydir-data": &d.DeleteEmptyDirData} {
		if c.Flags().Changed(name) {
			*value, _ = c.Flags().GetBool(name)
		}
	}
	return d
}
