package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/rules/retention"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/rollout"
	"suffrage/snapshots"
)

func newRolloutCmd() *cobra.Command {
	c := &cobra.Command{
		Use:        "rollout",
		SuggestFor: []string{"upgrade", "update", "reboot", "restart"},
		Short:      "Reboot, restart or upgrade all hosts, one after the other",
		Long: `Goes through the fleet host by host. Each host goes down as with 'suffrage host
down', does its work, and has to be healthy again before the next one. Hosts
without a vote come first, and the leader comes last. A snapshot is saved before
the first host.

A voter that has crashed lately comes before all others. The other voters then wait
until it is steady, unless the quorum holds without both. To go on anyway, stop the
rollout, and run its command again in a terminal. It then asks for a phrase.

The elected controller carries out the rollout, in every mode. So it goes on when
you close the terminal, or when a controller ends. It stops at the first host that
does not come back healthy. Then repair that host and run the same command within
a day: it continues from there.

suffrage pause holds the rollout once its present host is back.`,
		Example: `  suffrage rollout reboot --when-required
  suffrage rollout run upgrade-k3s --to v1.36.4+k3s1
  suffrage rollout status`,
	}
	c.AddCommand(
		newRolloutWorkCmd(rollout.RebootHost, "Reboot all hosts, one after the other", `Each host's root must allow it once, there:
  `+rollout.AllowReboots, `  suffrage rollout reboot --when-required --reason "new kernel"`),
		newRolloutWorkCmd(rollout.RestartEtcd, "Restart etcd and apply changed settings, host by host",
			`Restarts etcd on each voter, or with K3s the K3s server. On each host whose settings
have changed, also without a vote, it then restarts the agent and the controller. An
etcd that somebody else runs does not restart.

Use it for a setting that etcd or K3s reads, and after an upgrade of Suffrage, whose
package does not restart etcd. Other shared settings apply without it. If you name
hosts, only these restart.`, "  suffrage rollout restart --to suffrage=0.3.0\n  suffrage rollout restart h3"),
		newRolloutWorkCmd(rollout.RunProgram, "Run your own script on all hosts, one after the other",
			`The script is /etc/suffrage-run/NAME on each host. It must be writable only by root.
It runs as root and without arguments, in suffrage-run@NAME.service. It may restart
Suffrage, K3s and the network, but it must not reboot the host.`, `  suffrage rollout run upgrade-packages --for 30m`),
		newRolloutStatusCmd(), newRolloutStopCmd())
	return c
}

func newRolloutWorkCmd(work rollout.Work, short, long, example string) *cobra.Command {
	var length, soak time.Duration
	var to string
	c := &cobra.Command{
		Use:   string(work),
		Short: short,
		Long: long + `

The command reports until the rollout ends. Ctrl-C ends only the report.

A host without a vote that does not answer, or whose settings do not allow the work, is
skipped. The command names it at the end.

Exit codes: 0 all other hosts are done; 1 not so, with the reason; 2 wrong arguments or
settings, or not confirmed.`,
		Example: example,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, args []string) error {
			r := rollout.Rollout{Work: work, For: fitness.Duration(length), Soak: fitness.Duration(soak)}
			if work == rollout.RunProgram {
				r.Program = args[0]
			} else {
				r.Only = sortedHosts(args)
			}
			r.WhenRequired, _ = c.Flags().GetBool("when-required")
			if to != "" {
				u, err := membership.ParseUpgrade(to)
				if err != nil {
					return config.Invalid(fmt.Errorf("--to: %w", err))
				}
				r.To = &u
			}
			return useFleetAs(c, r.Only, func(f *fleet.Client, s action.Actor) error {
				pods := drainOptions(c, f.Settings, 0)
				r.NoDrain, r.DeleteEmptyDirData = pods.Disabled || work == rollout.RestartEtcd, pods.DeleteEmptyDirData
				yes, _ := c.Flags().GetBool("yes") // the command has this flag
				start := &action.StartRollout{Actor: s, Rollout: r, CanType: !yes && atTerminal(c), Save: snapshotSaver(c, f)}
				ended, err := perform(c, f, start)
				if err != nil {
					return err
				}
				return printRollout(c, ended)
			})
		},
	}
	if work == rollout.RunProgram {
		c.Use, c.Args = "run NAME", exactArgs("NAME")
	}
	if work == rollout.RestartEtcd {
		c.Use, c.Args, c.ValidArgsFunction = "restart [HOST...]", cobra.ArbitraryArgs, completeHosts
	}
	if work == rollout.RebootHost {
		c.Flags().Bool("when-required", false, "skip hosts that need no reboot")
	} else {
		text := "version that the fleet gets, such as v1.36.4+k3s1 or suffrage=0.3.0:\nunsafe steps are refused"
		if work == rollout.RunProgram {
			text += ", and hosts that have it are left out"
		}
		c.Flags().StringVar(&to, "to", "", text)
	}
	paceFlags(c, work, &length, &soak)
	if work != rollout.RestartEtcd { // pods survive that
		drainFlags(c)
	}
	actorFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

// sortedHosts returns each name once, in lower case.
func sortedHosts(args []string) (hosts []string) {
	for _, name := range args {
		hosts = append(hosts, strings.ToLower(name))
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// paceFlags adds --for and --soak.
func paceFlags(c *cobra.Command, work rollout.Work, length, soak *time.Duration) {
	c.Flags().DurationVar(length, "for", workTime(work), "how long one host may take, 1m to 24h")
	c.Flags().DurationVar(soak, "soak", soakTime, "how long a host must be healthy before the next one, 0 to 24h")
}

// snapshotSaver saves a rollout's snapshot on this host.
func snapshotSaver(c *cobra.Command, f *fleet.Client) func(from string, kind retention.Kind) (snapshots.Saved, error) {
	return func(from string, kind retention.Kind) (snapshots.Saved, error) {
		return saveSnapshot(c, f, from, f.Settings.Snapshots.Dir, kind)
	}
}

// soakTime is how long a host must be healthy before the next one.
const soakTime = time.Minute

// workTime is how long one host may take.
func workTime(work rollout.Work) time.Duration {
	if work == rollout.RunProgram {
		return time.Hour
	}
	return 15 * time.Minute
}

func newRolloutStatusCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the newest rollout",
		Long: `Shows how far the newest rollout is, host by host, and why it stopped.

Exit codes: 0 it is running or done, or there was none; 1 it stopped, or etcd does
not answer.`,
		Example: "  suffrage rollout status -o json | jq -r .state",
		Args:    cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			r, err := f.Rollout(c.Context())
			if err != nil {
				return err
			}
			return printRollout(c, r)
		}),
	}
}

func newRolloutStopCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "stop",
		Short: "Stop the rollout after the present host",
		Long: `The host that is down now is still brought back. To continue within a day, run the
command that began the rollout.`,
		Example: `  suffrage rollout stop --reason "wait until tonight"`,
		Args:    cobra.NoArgs,
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, s action.Actor, _ []string) error {
			r, err := action.StopRollout(c.Context(), f, s)
			if err != nil {
				return err
			}
			return printResultf(c, r, "%s begins no further host; %s\n", r, r.Progress())
		}),
	}
	actorFlags(c)
	return c
}

// printRollout shows a rollout. If it stopped, that is an error.
func printRollout(c *cobra.Command, r *rollout.Rollout) error {
	switch {
	case wantsJSON(c):
		if err := view.WriteJSON(c.OutOrStdout(), r); err != nil {
			return err
		}
	case r == nil:
		fmt.Fprintln(c.OutOrStdout(), "there was no rollout yet")
	default:
		view.PrintRollout(c.OutOrStdout(), *r)
	}
	if r == nil || r.State != rollout.Stopped {
		return nil
	}
	if !r.GoesOn(time.Now()) {
		return fmt.Errorf("%s stopped", r)
	}
	return fmt.Errorf("%s stopped; to continue within a day, run: %s", r, continueCommand(*r))
}

// continueCommand is the command that continues a rollout.
func continueCommand(r rollout.Rollout) string {
	text := "suffrage " + r.String()
	add := func(is bool, flag string) {
		if is {
			text += " " + flag
		}
	}
	add(len(r.Only) > 0, strings.Join(r.Only, " "))
	add(r.WhenRequired, "--when-required")
	if r.To != nil {
		add(true, "--to "+r.To.What+"="+r.To.Version)
	}
	add(r.For.Std() != workTime(r.Work), "--for "+r.For.String())
	add(r.Soak.Std() != soakTime, "--soak "+r.Soak.String())
	drains := r.Work != rollout.RestartEtcd && r.Work != rollout.Defragment
	add(r.NoDrain && drains, "--no-drain")
	add(r.DeleteEmptyDirData && drains, "--delete-emptydir-data")
	add(r.AllowPause, "--allow-pause")
	return text
}
