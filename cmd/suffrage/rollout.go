package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newRolloutCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "rollout",
		Short: "Reboot, restart or upgrade all hosts, one after the other",
		Long: `Goes through the fleet host by host. Each host goes down as with 'suffrage host
down', does its work, and has to be healthy again before the next one. Hosts
without a vote come first, and the leader comes last. A snapshot is saved before
the first host.

The elected controller carries out the rollout, in every mode. So it goes on when
you close the terminal, or when a controller ends. It stops at the first host that
does not come back healthy. Then repair that host and run the same command within
a day: it continues from there.`,
		Example: `  suffrage rollout reboot --when-required
  suffrage rollout run upgrade-k3s --to v1.36.4+k3s1
  suffrage rollout status`,
	}
	c.AddCommand(
		newRolloutWorkCmd(membership.RebootHost, "Reboot all hosts, one after the other", `Each host needs 'agent: {reboot: true}' in its settings.`, `  suffrage rollout reboot --when-required --reason "new kernel"`),
		newRolloutWorkCmd(membership.RestartEtcd, "Restart etcd on all voters, one after the other", `Use this after an upgrade of Suffrage, whose package does not restart etcd. With K3s
it restarts the K3s server.`, `  suffrage rollout restart --to suffrage=0.3.0`),
		newRolloutWorkCmd(membership.RunProgram, "Run a program of yours on all hosts, one after the other", `The program is /etc/suffrage-run/NAME on each host. Only root may be able to write it.
It runs as root and without arguments, in suffrage-run@NAME.service. It may restart
Suffrage, K3s and the network, but it must not reboot the host.`, `  suffrage rollout run upgrade-packages --for 30m`),
		newRolloutStatusCmd(), newRolloutStopCmd())
	return c
}

func newRolloutWorkCmd(work membership.Work, short, long, example string) *cobra.Command {
	var length, soak time.Duration
	var to string
	c := &cobra.Command{
		Use:   string(work),
		Short: short,
		Long: long + `

The command reports until the rollout ends. Ctrl-C ends only the report.

A host without a vote that does not answer, or whose settings do not allow the work, is
passed over. The command names it at the end.

Exit codes: 0 all other hosts are done; 1 not so, with the reason; 2 wrong arguments or
settings, or not confirmed.`,
		Example: example,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, args []string) error {
			r := membership.Rollout{Work: work, For: fitness.Duration(length), Soak: fitness.Duration(soak)}
			if work == membership.RunProgram {
				r.Program = args[0]
			}
			r.WhenRequired, _ = c.Flags().GetBool("when-required")
			if to != "" {
				u, err := membership.ParseUpgrade(to)
				if err != nil {
					return config.Invalid(fmt.Errorf("--to: %w", err))
				}
				r.To = &u
			}
			return saying(c, nil, func(f *fleet.Client, s said) error { return rollOut(c, f, r, s) })
		},
	}
	if work == membership.RunProgram {
		c.Use, c.Args = "run NAME", exactly("NAME")
	}
	if work == membership.RebootHost {
		c.Flags().Bool("when-required", false, "pass over hosts that need no reboot")
	} else {
		text := "version that the fleet gets, such as v1.36.4+k3s1 or suffrage=0.3.0:\nunsafe steps are refused"
		if work == membership.RunProgram {
			text += ", and hosts that have it are left out"
		}
		c.Flags().StringVar(&to, "to", "", text)
	}
	c.Flags().DurationVar(&length, "for", workTime(work), "how long one host may take, 1m to 24h")
	c.Flags().DurationVar(&soak, "soak", soakTime, "how long a host must be healthy before the next one, 0 to 24h")
	if work != membership.RestartEtcd { // pods survive that
		drainFlags(c)
	}
	sayFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

// soakTime is how long a host must be healthy before the next one.
const soakTime = time.Minute

// workTime is how long one host may take.
func workTime(work membership.Work) time.Duration {
	if work == membership.RunProgram {
		return time.Hour
	}
	return 15 * time.Minute
}

// rollOut asks for a rollout and follows it.
func rollOut(c *cobra.Command, f *fleet.Client, r membership.Rollout, s said) error {
	if f.Settings.Agentless() {
		return fmt.Errorf("a rollout needs Suffrage's agents on the hosts; without them, take each host down yourself: suffrage host down HOST")
	}
	l, err := f.Inspect(c.Context())
	if err != nil {
		return err
	}
	pods := drainingAs(c, f.Settings, 0)
	r.By, r.Reason, r.NoDrain, r.DeleteEmptyDirData = s.By, s.Reason, pods.Disabled || r.Work == membership.RestartEtcd, pods.DeleteEmptyDirData
	r = membership.NewRollout(l.Inputs, r)
	if err := r.Validate(); err != nil {
		return config.Invalid(fmt.Errorf("%s: %w", c.CommandPath(), err))
	}
	all, question := r, fmt.Sprintf("%s will go through %d hosts, one after the other.", r, len(r.Hosts))
	if there := l.Rollout; there != nil && r.Continues(*there) {
		all = there.Continue(r)
		question = fmt.Sprintf("%s continues where it stopped, with %s.", r, strings.Join(all.Left(), ", "))
	}
	if err := canRollOut(c, f, l.Inputs, all); err != nil {
		return err
	}
	noteController(c, l)
	if err := confirm(c, question); err != nil {
		return err
	}
	if !l.Inputs.Policy.Distro().MovesVotes { // no agent has an etcd of its own there
		saved, err := saveSnapshot(c, f, membership.Saver(l.Inputs), f.Settings.Snapshots.Dir)
		if err != nil {
			return fmt.Errorf("nothing was begun, because there is no snapshot: %w", err)
		}
		r.Snapshot = saved.Path
	}
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	r, err = etcd.BeginRollout(ctx, f.KV, nil, r, etcd.Word{At: s.At, By: s.By, What: r.String(), Reason: s.Reason})
	if errors.As(err, new(*etcd.RolloutRunsError)) {
		return fmt.Errorf("nothing was begun: %w; wait for its end, or: suffrage rollout stop", err)
	}
	if err != nil {
		return f.Explain(err)
	}
	return followRollout(c, f, r.ID)
}

// canRollOut refuses what would stop at the first host anyway.
func canRollOut(c *cobra.Command, f *fleet.Client, in membership.Inputs, r membership.Rollout) error {
	if r.Work == membership.RestartEtcd && !in.Policy.Distro().MovesVotes {
		return errors.New("nothing was begun: Suffrage does not run etcd here (flavour: external); restart it with a program of yours: suffrage rollout run NAME")
	}
	if r.To != nil {
		if held := membership.CanUpgrade(in, *r.To); len(held) > 0 {
			view.PrintRefusals(c.ErrOrStderr(), held, in.Now)
			return fmt.Errorf("nothing was begun: the fleet cannot go to %s now", r.To)
		}
	}
	var lacks []string
	for _, host := range r.Left() {
		there, _ := in.View.HostNamed(host)
		votes := in.View.Role(host) != "standby"
		if r.WhenRequired && there.Facts.System.NeedsReboot == "" || !votes && !there.Reachable {
			continue
		}
		if votes {
			held := slices.DeleteFunc(membership.CanGoDown(in, host, r.ID), func(r membership.Refusal) bool { return r.Code != membership.NoTolerance })
			if len(held) > 0 { // waiting does not help
				view.PrintRefusals(c.ErrOrStderr(), held, in.Now)
				return fmt.Errorf("nothing was begun: the fleet cannot do without %s", host)
			}
		}
		if unable := r.Work.Unable(there); unable != "" && votes {
			lacks = append(lacks, unable)
		}
		if r.Work != membership.RunProgram {
			continue
		}
		ran, err := f.Agents.Ran(c.Context(), host, r.Program)
		if err != nil {
			lacks = append(lacks, err.Error())
		} else if ran.Lacks != "" {
			lacks = append(lacks, host+": "+ran.Lacks)
		}
	}
	if len(lacks) > 0 {
		return fmt.Errorf("nothing was begun, because not every host can do it:\n  %s", strings.Join(lacks, "\n  "))
	}
	return nil
}

// followRollout reports until the rollout has ended.
func followRollout(c *cobra.Command, f *fleet.Client, id string) error {
	w := followed{c: c}
	for {
		r, err := f.Rollout(c.Context())
		switch {
		case c.Context().Err() != nil:
			return fmt.Errorf("this report ended; the controller continues: suffrage rollout status")
		case err != nil: // also while etcd elects a leader
			w.tell("etcd cannot be read now: " + err.Error())
		case r == nil || r.ID != id:
			return fmt.Errorf("another rollout has taken the place of this one: suffrage rollout status")
		case r.State != membership.RolloutRuns:
			return printRollout(c, r)
		default:
			w.tell(view.RolloutSummary(*r))
		}
		select {
		case <-c.Context().Done():
		case <-time.After(followEvery):
		}
	}
}
