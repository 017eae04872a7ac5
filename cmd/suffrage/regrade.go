package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/membership"
)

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
		RunE: askRegrade,
	}
	sayFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

func askRegrade(c *cobra.Command, args []string) error {
	s, err := saidBy(c)
	if err != nil {
		return err
	}
	to := fitness.Grade(args[1])
	if to != fitness.Full && to != fitness.EtcdOnly {
		return config.Invalid(fmt.Errorf("suffrage regrade: %.40q is no grade: %s or %s", args[1], fitness.Full, fitness.EtcdOnly))
	}
	q := membership.Request{Regrade: strings.ToLower(args[0]), To: to, By: s.By, At: time.Now().UTC(), Reason: s.Reason}
	if err := q.Validate(); err != nil {
		return config.Invalid(fmt.Errorf("suffrage regrade: %w", err))
	}
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.CheckHosts(args[:1]); err != nil {
		return err
	}
	l, err := f.Inspect(c.Context())
	if err != nil {
		return err
	}
	if h, ok := l.Inputs.View.HostNamed(q.Regrade); ok && h.Grade() == q.To && l.Inputs.Open == nil {
		fmt.Fprintf(c.ErrOrStderr(), "%s is %s already\n", q.Regrade, q.To)
		return nil
	}
	if err := requestDecided(c, l.Inputs, q); err != nil {
		return err
	}
	noteController(c, l)
	if err := confirm(c, fmt.Sprintf("K3s on %s will restart as %s. The other voters must manage without it meanwhile.", q.Regrade, q.To)); err != nil {
		return err
	}
	op, err := submit(c, f, q, l.Inputs.Operations)
	if err != nil {
		return err
	}
	return printAsked(c, op)
}
