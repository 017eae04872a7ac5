package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/rules/nextstep"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newSwapCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "swap OUT IN",
		Short: "Move the vote of host OUT to host IN",
		Long: `Use this to take a vote from a host, even if nothing is wrong with it. The mode
must be active, unless you add --any-mode.

The command shows the steps, or why the swap is refused, and asks. The controller
then makes the swap, and the command reports each step. Ctrl-C ends only the
report: suffrage operations list shows the rest. If no controller takes up the
request within 10 minutes, it expires.

Exit codes: 0 done; 1 refused, undone, or not followed to the end, with the
reason; 2 wrong arguments or settings, the host is not in the host list, or not
confirmed.`,
		Example: `  suffrage swap h2 h5 --reason "h2 moves to another rack"`,
		Args:    exactArgs("OUT", "IN"),
		ValidArgsFunction: func(c *cobra.Command, args []string, to string) ([]string, cobra.ShellCompDirective) {
			return completeHosts(c, args[min(len(args), 1):], to)
		},
		RunE: func(c *cobra.Command, args []string) error {
			q, err := newRequest(c, membership.Request{Out: strings.ToLower(args[0]), In: strings.ToLower(args[1])})
			if err != nil {
				return err
			}
			return runRequest(c, args, q)
		},
	}
	requestFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

func newRegradeCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "regrade HOST full|etcd-only",
		Short: "Turn a K3s voter's API server off (etcd-only) or on (full)",
		Long: `An etcd-only server keeps its vote, but runs no API server, scheduler or
controllers. The controller does this itself when memory is low
(docs/7-background/k3s.md). A server that you make etcd-only stays so until you
make it full.

The change restarts K3s on HOST, so the other voters must manage without it for
some seconds. All conditions of a swap apply, except those about memory and the
time since the last regrade. The cooldown after an operation applies too.
A full regrade also replaces an open suffrage target request: repeat that
request afterwards.

The command shows the steps and asks. The controller carries them out, and the
command reports each step. Ctrl-C ends only the report.

Exit codes: 0 done, or nothing to do; 1 refused, undone, or not followed to the
end, with the reason; 2 wrong arguments or settings, the host is not in the
host list, or not confirmed.`,
		Example: `  suffrage regrade h2 etcd-only --reason "room for the build"
  suffrage regrade h2 full`,
		Args: exactArgs("HOST", "GRADE"),
		ValidArgsFunction: func(c *cobra.Command, args []string, to string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return []string{string(fitness.Full), string(fitness.EtcdOnly)}, cobra.ShellCompDirectiveNoFileComp
			}
			return completeHosts(c, args, to)
		},
		RunE: func(c *cobra.Command, args []string) error {
			to := fitness.Grade(args[1])
			if to != fitness.Full && to != fitness.EtcdOnly {
				return config.Invalid(fmt.Errorf("%s: %.40q is no grade: %s or %s", c.CommandPath(), args[1], fitness.Full, fitness.EtcdOnly))
			}
			q, err := newRequest(c, membership.Request{Regrade: strings.ToLower(args[0]), To: to})
			if err != nil {
				return err
			}
			return runRequest(c, args[:1], q)
		},
	}
	requestFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

// newRemoveDeadCmd has no --yes. A script has to name the member, so it cannot remove a newer one.
func newRemoveDeadCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "remove-dead HOST",
		Short: "Remove an etcd member that will not come back",
		Long: `Use this if a voter's etcd is gone for good. Its member then no longer counts for
the quorum. Suffrage never does this by itself. Afterwards run suffrage target 3
to give a host the vote.

The host stays in the fleet. If the whole host is gone, run suffrage host replace
instead, unless you set up the fleet by hand. For a K3s server that is not in the
host list, HOST is the name of its Node.

The dead member must not answer. A majority of the voters must answer and have a
leader. The mode must be active, unless you add --any-mode.

The command shows the member and wants "remove HOST MEMBER" typed exactly. In a
script, give the same text with --confirm. The controller then saves a snapshot
and removes the member. The command reports each step. Ctrl-C ends only the
report.

Exit codes: 0 removed; 1 refused, undone, or not followed to the end, with the
reason; 2 wrong arguments or settings, the host is not in the host list, or not
confirmed.`,
		Example: `  suffrage remove-dead h3
  suffrage remove-dead h3 --confirm "remove h3 8211f1d0f64f3269" --reason "its disk is gone"`,
		Args:              exactArgs("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			actor, err := actorOf(c)
			if err != nil {
				return err
			}
			q := membership.Request{Dead: strings.ToLower(args[0]), By: actor.By, At: time.Now().UTC(), Reason: actor.Reason}
			q.Permitted = wantsAnyMode(c)
			return useFleet(c, func(f *fleet.Client) error {
				// Only the member list knows a K3s server outside the host list.
				if err := f.CheckHosts(args); err != nil && !f.Settings.Distro().JoinsItself {
					return err
				}
				return performOperation(c, f, &action.Operation{Request: q})
			})
		},
	}
	requestFlags(c)
	c.Flags().String("confirm", "", `confirm with the text "remove HOST MEMBER", for scripts`)
	return c
}

func newLeadCmd() *cobra.Command {
	var away bool
	c := &cobra.Command{
		Use:   "lead HOST",
		Short: "Move etcd's leader to another voter",
		Long: `Makes the voter on HOST etcd's leader. No vote moves. It works in every mode,
unless Suffrage is paused, and without a controller. All voters must answer, HOST
must be fit or marginal, and no operation may be open.

The voters delay their clients' writes for about a second, so that none fails. A
note names each host that could not. If writes become clearly slower, the
controller may move the leader again.

--away is for a unit that stops etcd on this host (ExecStop=). If this host leads,
the best other voter becomes the leader. This works in the modes lead and active. It
tries once, for 2 seconds or longer on slow links, and always ends with 0.

Exit codes: 0 HOST leads; 1 it was refused or not done, with the reason; 2 wrong
arguments or settings.`,
		Example: "  suffrage lead h1 --reason \"h3 gets a new disk\"\n  suffrage lead --away",
		Args: func(c *cobra.Command, args []string) error {
			if away && len(args) == 0 {
				return nil
			}
			return exactArgs("HOST")(c, args)
		},
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				action.HandOverLeader(c.Context(), configPath(c), newLog(c))
				return nil
			}
			return useFleetAs(c, args, func(f *fleet.Client, s action.Actor) error {
				m, err := action.MoveLeader(c.Context(), f, s, args[0])
				if err != nil {
					return err
				}
				return printResultf(c, m, "%s leads etcd\n", args[0])
			})
		},
	}
	c.Flags().BoolVar(&away, "away", false, "if this host leads, make the best other voter the leader")
	actorFlags(c)
	return c
}

func newTargetCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "target [N]",
		Short: "Show or change the number of voters",
		Long: `Without N it shows the number of voters that the fleet should have, who set it,
and the progress.

With N (1, 3, 5 or 7) it shows the next step, or what delays it, and asks. The
controller then adds or removes voters one at a time, with a cooldown between
them. The best candidates get a vote first, and the worst voters lose theirs
first. The mode must be active, unless you add --any-mode.

One voter tolerates no failure, so you must type what will happen. Between one and
three the fleet does not stay at two, which would stop when either is lost: the second
step follows the first at once.

The request stays until the number is reached, and no swap starts meanwhile. To
cancel it, ask for the present number of voters. The command reports each step;
Ctrl-C ends only the report.

The number applies to the whole fleet and takes precedence over controller.target
in the config files.

Exit codes: 0 shown, or the number is reached; 1 refused, replaced, or not
followed to the end, with the reason; 2 wrong arguments or settings, or not
confirmed.`,
		Example: `  suffrage target
  suffrage target 5 --reason "two more racks"
  suffrage target 1`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return config.Invalid(fmt.Errorf("target takes one number of voters, or none to show it; got %q", args))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return useState(c, func(f *fleet.Client, l fleet.State) error { return showTarget(c, f, l) })
			}
			n, err := strconv.Atoi(args[0])
			if err != nil || n < 1 || n > 99 {
				return config.Invalid(fmt.Errorf("target %.40q: want a number of voters, 1 or %s", args[0], membership.Targets))
			}
			q, err := newRequest(c, membership.Request{Target: n})
			if err != nil {
				return err
			}
			return useFleet(c, func(f *fleet.Client) error {
				result, err := perform(c, f, &action.SetTarget{Request: q})
				if err != nil {
					return err
				}
				return printResult(c, result, result.Print)
			})
		},
	}
	requestFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	confirmFlag(c)
	return c
}

func showTarget(c *cobra.Command, f *fleet.Client, l fleet.State) error {
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	p, err := etcd.LoadPolicy(ctx, f.KV)
	if err != nil {
		return f.Explain(err)
	}
	s := view.Target{Target: f.Settings.Controller.Target, Voters: l.Decision.Voters, From: "settings"}
	if t := p.Target; t != nil {
		s.Target, s.From, s.By, s.At, s.Reason = t.Value, "owner", t.By, t.At, t.Reason
	}
	if s.Request, err = etcd.LoadRequest(ctx, f.KV); err != nil { // in dry-run nobody decides on it
		return f.Explain(err)
	}
	if l.Inputs.Open != nil {
		s.Open = l.Inputs.Open.ID
	}
	if s.Request != nil {
		s.Refusals = l.Decision.Refusals
	}
	if err := printResult(c, s, s.Print); err != nil || wantsJSON(c) {
		return err
	}
	w := c.OutOrStdout()
	switch {
	case l.Inputs.Open != nil:
		fmt.Fprintf(w, "operation %s (%s) is open, %s: %s\n",
			l.Inputs.Open.ID, l.Inputs.Open.Title(), view.OperationStep(*l.Inputs.Open), advice.Run("suffrage operations show %s", l.Inputs.Open.ID))
	case s.Request != nil && !l.Decision.MayAct() && l.Decision.Mode != membership.UnknownMode:
		fmt.Fprintf(w, "the mode is %s; to make this one change, run: %s\n",
			l.Decision.Mode, nextstep.Permit(l.Inputs, s.Request.CommandLine()))
	case s.Request != nil:
		view.PrintHeadline(w, l.Decision, l.Decision.At)
	}
	return nil
}
