package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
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
	showDead(c.ErrOrStderr(), l.Inputs, q)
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
	afterwards(c.ErrOrStderr(), op, l.Inputs.Policy)
	return nil
}

// showDead shows what is known of a dead voter, and what there is without it.
func showDead(w io.Writer, in membership.Inputs, q membership.Request) {
	var stay []string
	for _, m := range in.View.Voters() {
		if m.ID == q.Member {
			fmt.Fprintf(w, "%s: member %s at %s\n  does not answer: %s\n", q.Dead, m.ID, strings.Join(m.PeerURLs, ", "), m.Error)
			continue
		}
		stay = append(stay, m.Label())
	}
	if since := silentSince(in, q.Dead); !since.IsZero() {
		fmt.Fprintf(w, "  since %s, %s, as the controllers saw it\n", stampOf(since), ago(since, in.Now))
	}
	slices.Sort(stay)
	n := len(stay)
	fmt.Fprintf(w, "%s stay, and all of them answer: %d voters, %d of them are a quorum\nvoters that can still be lost: %d now, %d afterwards\n\n",
		strings.Join(stay, ", "), n, membership.Quorum(n), membership.Tolerance(n+1, n), membership.Tolerance(n, n))
}

// silentSince is since when the decisions say that a host does not answer; one
// look cannot tell.
func silentSince(in membership.Inputs, host string) (since time.Time) {
	if in.Previous == nil {
		return since
	}
	for _, r := range in.Previous.Refusals {
		about := r.Subject == host && (r.Code == membership.VoterNotResponding || r.Code == membership.VoterDown)
		if about && (since.IsZero() || r.Since.Before(since)) {
			since = r.Since
		}
	}
	return since
}

// afterwards says what there is to do next.
func afterwards(w io.Writer, op membership.Operation, p membership.Policy) {
	n, target := len(op.MembersAfter), p.Target
	if n < target {
		fmt.Fprintf(w, "\n%s\n", wrap(fmt.Sprintf("%d voters of %d are left. To give another host a vote: suffrage target %d", n, target, max(target, 3)), ""))
	}
	back := "If %s comes back, its etcd stops, because it was removed. To let the host vote again, move its datastore aside there (datastore-present)."
	if p.Distro().JoinsItself {
		back = "If %s comes back, Suffrage fences it, stops its K3s server and moves the datastore aside, once its agent answers. Then it can get a vote again."
	}
	fmt.Fprintf(w, "\n%s\n", wrap(fmt.Sprintf(back, op.Out), ""))
}
