package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
)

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
		RunE:              removeDead,
	}
	sayFlags(c)
	c.Flags().String("confirm", "", `confirm with the text "remove HOST MEMBER", for scripts`)
	return c
}

func removeDead(c *cobra.Command, args []string) error {
	return saying(c, args, func(f *fleet.Client, s said) error { return removeDead2(c, f, args[0], s) })
}

func removeDead2(c *cobra.Command, f *fleet.Client, host string, s said) error {
	l, err := f.Inspect(c.Context())
	if err != nil {
		return err
	}
	if l.Inputs.View.Error != "" {
		return fmt.Errorf("nothing was requested: %s; without a quorum no member can be removed: docs/refusals.md#membership-unknown", l.Inputs.View.Error)
	}
	i := slices.IndexFunc(l.Inputs.View.Members, func(m membership.Member) bool { return m.Host == host })
	if i < 0 {
		return fmt.Errorf("nothing was requested: no member of %s is listed, so there is none to remove", host)
	}
	q := membership.Request{Dead: host, Member: l.Inputs.View.Members[i].ID, By: s.By, At: time.Now().UTC(), Reason: s.Reason}
	if err := q.Validate(); err != nil {
		return config.Invalid(fmt.Errorf("suffrage remove-dead: %w", err))
	}
	if err := requestDecided(c, l.Inputs, q); err != nil {
		return err
	}
	noteController(c, l)
	view.PrintDeadVoter(c.ErrOrStderr(), l.Inputs, q)
	if f.Settings.Distro().JoinsItself {
		fmt.Fprintf(c.ErrOrStderr(), "If %s comes back, its K3s may join again. Keep the host off. In mode active Suffrage fences it and stops K3s there once its agent answers (docs/k3s.md).\n", host)
	}
	if err := confirmText(c, fmt.Sprintf("remove %s %s", host, q.Member)); err != nil {
		return err
	}
	op, err := submit(c, f, q, l.Inputs.Operations)
	if err != nil {
		return err
	}
	if err := printAsked(c, op); err != nil {
		return err
	}
	view.PrintAfterRemoval(c.ErrOrStderr(), op, l.Inputs.Policy)
	return nil
}
