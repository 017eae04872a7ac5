package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/config"
	"suffrage/membership"
)

func newSwapCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "swap OUT IN",
		Short: "Move the vote of host OUT to host IN",
		Long: `Use this to take a vote from a host, even if nothing is wrong with it. The mode
must be active.

The command shows the steps, or why the swap is refused, and asks. The controller
then makes the swap, and the command reports each step. Ctrl-C ends only the
report: suffrage operations list shows the rest. If no controller takes up the
request within 10 minutes, it expires.

Exit codes: 0 done; 1 refused, undone, or not followed to the end, with the
reason; 2 wrong arguments or settings, the host is not in the roster, or not
confirmed.`,
		Example: `  suffrage swap h2 h5 --reason "h2 moves to another rack"`,
		Args:    exactly("OUT", "IN"),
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
	actorFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

func newRegradeCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "regrade HOST full|etcd-only",
		Short: "Turn a K3s voter's API server off (etcd-only) or on (full)",
		Long: `An etcd-only server keeps its vote, but runs no API server, scheduler or
controllers. The controller does this itself when memory is low (docs/k3s.md). A
server that you make etcd-only stays so until you make it full. A server that
runs a kubelet cannot become etcd-only: use suffrage swap.

The change restarts K3s on HOST, so the other voters must manage without it for
some seconds. All conditions of a swap apply, except those about memory and the
time since the last change. A full regrade also replaces an open suffrage target
request: repeat that request afterwards.

The command shows the steps and asks. The controller carries them out, and the
command reports each step. Ctrl-C ends only the report.

Exit codes: 0 done, or nothing to do; 1 refused, undone, or not followed to the
end, with the reason; 2 wrong arguments or settings, the host is not in the
roster, or not confirmed.`,
		Example: `  suffrage regrade h2 etcd-only --reason "room for the build"
  suffrage regrade h2 full`,
		Args: exactly("HOST", "GRADE"),
		ValidArgsFunction: func(c *cobra.Command, args []string, to string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return []string{string(fitness.Full), string(fitness.EtcdOnly)}, cobra.ShellCompDirectiveNoFileComp
			}
			return completeHosts(c, args, to)
		},
		RunE: func(c *cobra.Command, args []string) error {
			to := fitness.Grade(args[1])
			if to != fitness.Full && to != fitness.EtcdOnly {
				return config.Invalid(fmt.Errorf("suffrage regrade: %.40q is no grade: %s or %s", args[1], fitness.Full, fitness.EtcdOnly))
			}
			q, err := newRequest(c, membership.Request{Regrade: strings.ToLower(args[0]), To: to})
			if err != nil {
				return err
			}
			return runRequest(c, args[:1], q)
		},
	}
	actorFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

func newRemoveDeadCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "remove-dead HOST",
		Short: "Remove the etcd member of a host that will not come back",
		Long: `Use this if a voter's host is gone for good. Its member then no longer counts for
the quorum. Suffrage never does this by itself. Afterwards run suffrage target 3
to give another host the vote.

The dead member must not answer. A majority of the voters must answer and have a
leader. The mode must be active.

The command shows the member and wants "remove HOST MEMBER" typed exactly. In a
script, give the same text with --confirm. The controller then saves a snapshot
and removes the member. The command reports each step. Ctrl-C ends only the
report.

Exit codes: 0 removed; 1 refused, undone, or not followed to the end, with the
reason; 2 wrong arguments or settings, the host is not in the roster, or not
confirmed.`,
		Example: `  suffrage remove-dead h3
  suffrage remove-dead h3 --confirm "remove h3 8211f1d0f64f3269" --reason "its disk is gone"`,
		Args:              exactly("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			actor, err := actorOf(c)
			if err != nil {
				return err
			}
			return runRequest(c, args, membership.Request{Dead: strings.ToLower(args[0]), By: actor.By, At: time.Now().UTC(), Reason: actor.Reason})
		},
	}
	actorFlags(c)
	c.Flags().String("confirm", "", `confirm with the text "remove HOST MEMBER", for scripts`)
	return c
}
