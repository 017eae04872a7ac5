package main

import (
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/hostconfig"
	"suffrage/internal/owner/recovery"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/address"
	"suffrage/internal/service/incidentlog"
	"suffrage/internal/show/view"
	"suffrage/internal/show/view/tui"
)

func newStatusCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show whether etcd works, and how fit each host is",
		Long: `Shows whether etcd works, what is wrong, what Suffrage does about it, and what to
type. Then it lists the hosts. It changes nothing in the fleet. It queries etcd
and Suffrage's agents directly, so it works even when the controller is down. On
a K3s agent it asks a server instead.

It names the commands that were interrupted on this host. It forgets a join or a
host replace once the fleet shows its result. If Suffrage refuses to start a
K3s without data on this host, it says why.

After suffrage init, it ends with what is still to set up: marks, a placement, a
backup key and notifications.

Exit codes: 0 the status was shown; 1 it could not be read, or with --exit-code
nobody knows whether etcd works, the voters' data differ, or there is a second
cluster; 2 wrong arguments or settings; 4 with --exit-code, the quorum is lost; 5
with --exit-code, etcd works but cannot lose another voter; 6 with --exit-code, a
quorum answers but writes fail. Beside a second cluster, 4, 5 and 6 stay as they
are.`,
		Example: "  suffrage status\n  suffrage status --exit-code >/dev/null || echo look at it\n  suffrage status -o json | jq .decision.kind",
		Args:    cobra.NoArgs,
	}
	tell := c.Flags().Bool("exit-code", false, "exit with 1, 4, 5 or 6 if etcd fails or is at risk")
	warned := false // the output has named the interrupted root commands
	show := withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
		defer debug.SetGCPercent(debug.SetGCPercent(800)) // nearly all that it allocates is in use until it ends
		ctx, cancel := f.Preload(c.Context())
		defer cancel()
		virtualIP := fleet.Begin(func() (*address.Shown, error) { return f.VirtualIP(ctx), nil })
		lacksMarkPolicy := fleet.Begin(func() (bool, error) { return f.LacksMarkPolicy(ctx), nil })
		authority := f.BeginAuthority(ctx)
		stop := f.ReportSlowGather()
		l, err := f.State(ctx) // the output itself warns of a split
		stop()
		if err != nil {
			return err
		}
		if f.CanRead(l) {
			stop := noteSlow(c, "Waiting for the host with the virtual IP")
			l.Address, _ = virtualIP()
			stop()
			l.LacksMarkPolicy, _ = lacksMarkPolicy() // it returns none
		}
		s := view.NewStatus(f.Settings, l)
		s.Backup = f.Bundle(ctx, l)
		s.FormerServers, _ = f.FormerServers(ctx, l) // a standby may not read pods
		s.SetSetup(l, hostconfig.OwnSecrets(f.Settings))
		s.SetAuthority(authority(l.Inputs.View))
		recovery.ForgetFinished(ctx, f.Settings, l.Inputs)
		s.WarnFirst(unfinished.DescribeInterrupted(configPath(c)))
		warned = true
		if err := printResult(c, s, s.Print); err != nil {
			return err
		}
		if code := statusExitCode(s.Health); *tell && code != exitOK {
			return &exitError{code: code}
		}
		return nil
	})
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := unfinished.CheckRestoreComplete(configPath(c)); err != nil { // first, because a restore moves the keys aside
			return err
		}
		err := show(c, args)
		if refusal := hostcheck.ExplainRefusedStart(c.Context(), configPath(c)); refusal != "" { // it needs no fleet
			fmt.Fprintf(c.ErrOrStderr(), "\n%s\n", refusal)
		}
		if err == nil || warned {
			return err
		}
		if interrupted := unfinished.DescribeInterrupted(configPath(c)); len(interrupted) > 0 { // a half installed host has no status, and this says why
			return fmt.Errorf("%w\n  → %s", err, strings.Join(interrupted, "\n  → "))
		}
		return err
	}
	return c
}

// statusExitCode speaks only of etcd, and not of Suffrage's own trouble. A second cluster turns 0 into 1.
func statusExitCode(h fleet.Health) int {
	switch h.Own {
	case fleet.HealthOK, fleet.HealthDegraded, fleet.HealthNoController:
		if h.State == h.Own {
			return exitOK
		}
	case fleet.HealthAtRisk:
		return exitEdge
	case fleet.HealthQuorumLost:
		return exitLost
	case fleet.HealthWritesFail:
		return exitWrites
	}
	return exitFailed
}

func newExplainCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "explain HOST",
		Short: "Show one host's measurements, limits and past incidents",
		Long: `Shows each measurement with its limit, how much room is left, and how long it has
been so. It also shows whether the agent's probe or etcd's own metrics decided,
and what ranks the host among the candidates.

It lists the host's incidents of the last two days with their times and causes,
such as a full disk, a lost quorum or an exit of K3s. That needs only the host's
agent, and no etcd.

The host's record follows: how long each signal was over its limit in the last
two days, and when the host was absent.

It changes nothing.`,
		Example:           "  suffrage explain h3\n  suffrage explain h3 -o json",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			return useFleet(c, func(f *fleet.Client) error {
				if err := f.CheckHosts(args[:1]); err != nil {
					return err
				}

				incidents := make(chan map[string]incidentlog.Record, 1)
				go func() { incidents <- f.Incidents(c.Context(), args[0]) }()

				l, err := f.Inspect(c.Context())
				if err != nil {
					return err
				}

				l.Incidents = <-incidents
				e := view.Explain(l, args[0])
				return printResult(c, e, e.Print)
			})
		},
	}
}

func newPlanCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "plan",
		Short: "Show the next operation, or why there is none",
		Long: `Begins as status does. Then it prints the planned steps, or each refusal with its
code, its figures and what would resolve it. It changes nothing.`,
		Example: "  suffrage plan\n  suffrage plan -o json | jq -r '.refusals[].code'",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return useState(c, func(_ *fleet.Client, l fleet.State) error {
				l.Decision.Warn("hosts-unarmed", l.PlanWarnings()...)
				return printPlan(c, l)
			})
		},
	}
}

func printPlan(c *cobra.Command, l fleet.State) error {
	return printResult(c, l.Decision, func(w io.Writer) { view.PrintPlan(w, l, l.Decision.At) })
}

// The shortest and the longest time between two looks of top.
const (
	minEvery = time.Second
	maxEvery = time.Minute
)

func newTopCmd() *cobra.Command {
	var every time.Duration
	c := &cobra.Command{
		Use:   "top",
		Short: "Watch the fleet live in this terminal",
		Long: `Shows what status, explain, plan and operations show, and updates it every few
seconds. It changes nothing, and works even when the controller is down.

! marks a measurement that makes its host unfit. ? marks one that needs more
samples. If the terminal is too narrow for all columns, it names those that are
missing. OWN RTT is the host's worst round trip to a voter. It leaves out the
voters that are slow to everybody.

Keys:
  up, down or k, j   choose a host or an operation, or scroll
  enter              open it
  d, o               show the decision, the operations
  f or escape        go back to the fleet
  r                  update now
  ?                  show the keys
  q                  quit

Set NO_COLOR to turn colours off.

Exit codes: 0 ended by q or Ctrl-C; 1 the terminal was lost; 2 no terminal, or
wrong arguments or settings.`,
		Example: "  suffrage top\n  suffrage top --every 10s",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if every < minEvery || every > maxEvery {
				return config.Invalid(fmt.Errorf("--every %v: allowed are %v to %v", every, minEvery, maxEvery))
			}
			if wantsJSON(c) {
				return config.Invalid(advice.Errorf("top has no JSON; use %s", advice.Run("suffrage status -o json")))
			}
			if !term.IsTerminal(int(os.Stdin.Fd())) || !term.IsTerminal(int(os.Stdout.Fd())) {
				return config.Invalid(advice.Errorf("top needs a terminal; without one, use %s", advice.Run("suffrage status")))
			}
			return useFleet(c, func(f *fleet.Client) error {
				return tui.Run(c.Context(), f, os.Stdin, os.Stdout, every, c.Long)
			})
		},
	}
	c.Flags().DurationVar(&every, "every", 2*time.Second, fmt.Sprintf("time between two updates, %v to %v", minEvery, maxEvery))
	return c
}

func newVersionsCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "versions",
		Short: "Show which versions run on each host, and since when",
		Long: `Shows the versions of Suffrage, etcd, K3s and the kernel on each host, since when
they run, and how old the report is. A "*" marks a version of Suffrage that this
fleet has not yet run in dry-run.

It asks etcd and the agents, and works without a quorum. If an agent does not answer,
it shows what the controller on this host recorded last. It changes nothing.`,
		Example: "  suffrage versions\n  suffrage versions -o json",
		Args:    cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			f.CheckSplit(c.Context())
			stop := f.ReportSlowGather()
			v, err := view.ReadVersions(c.Context(), f)
			stop()
			if err != nil {
				return err
			}
			return printResult(c, v, v.Print)
		}),
	}
}

func newQualifyCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "qualify [HOST...]",
		Short: "Test which hosts are good enough for a vote",
		Long: `Checks that a host is prepared and answers, that its disk has room, and that all
measurements are within their limits, also to every voter. Without HOST it checks
all. Marks are shown, but do not count. It changes nothing.

If there is no etcd yet, it also prints the settings that make the best hosts the
first voters, for suffrage cluster create.

--for repeats the checks for that long and reports each change. At the end it
shows how much of the time each host qualified (TIME), its longest failure, its
slowest round trip to a voter, and how often a relay was used. Run it for a day or
longer to test disks, Wi-Fi and relays. Ctrl-C ends it early.

Exit codes: 0 all hosts qualified all the time; 1 one did not, or could not be
checked; 2 wrong arguments or settings.`,
		Example:           "  suffrage qualify\n  suffrage qualify h4 h5 --for 24h\n  suffrage qualify -o json",
		ValidArgsFunction: completeHosts,
	}
	lasts := c.Flags().Duration("for", 0, "repeat the checks for this long, at most 720h")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *lasts < 0 || *lasts > 720*time.Hour {
			return config.Invalid(fmt.Errorf("--for %v: allowed are 0s to 720h", *lasts))
		}
		return useFleet(c, func(f *fleet.Client) error {
			f.CheckSplit(c.Context())
			if err := f.CheckHosts(args); err != nil {
				return err
			}
			q, err := view.Qualify(c.Context(), f, args, *lasts, c.ErrOrStderr())
			if err != nil {
				return err
			}
			err = printResult(c, q.Hosts, func(w io.Writer) {
				q.Print(w, *lasts > 0)
				q.PrintFirstVoters(w)
			})
			if err == nil && slices.ContainsFunc(q.Hosts, func(h *view.Qualified) bool { return h.Qualified < h.Looks }) {
				return &exitError{code: exitFailed}
			}
			return err
		})
	}
	return c
}
