package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newClearQuarantineCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "clear-quarantine HOST",
		Short: "Let a host be tried again and forgive its record",
		Long: `After a failed swap a host gets no vote for 30 minutes. Each further failure in a
row doubles that time, up to 7 days. After a failed regrade, automatic regrades of
the host wait as long. A host that lost its vote gets none for an hour.

This command ends the wait. First fix what failed: suffrage operations list shows
it.

It also forgives the host's record, even if the host is not in quarantine. Its
absences and its time over the limits count only from now on. Use it after a
repair. suffrage explain HOST shows the record.

Exit codes: 0 done; 1 not done, with the reason; 2 wrong arguments or settings, or
the host is not in the roster.`,
		Example:           `  suffrage clear-quarantine h4 --reason "opened port 2380"`,
		Args:              exactly("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			return saying(c, args, func(f *fleet.Client, s said) error {
				ctx, cancel := f.WithTimeout(c.Context())
				defer cancel()
				// The clocks of the owner and of the controller may differ. An operation that has ended came
				// first all the same.
				ended, err := etcd.Operations(ctx, f.KV, fleet.RecentOperations)
				if err != nil {
					return f.Explain(err)
				}
				for _, op := range ended {
					if slices.Contains(op.About(), args[0]) && op.Ended.After(s.At) {
						s.At = op.Ended
					}
				}
				mark, err := etcd.UpdateMark(ctx, f.KV, args[0], func(m membership.Mark) (membership.Mark, error) {
					m.Cleared = &membership.Say{Value: true, By: s.By, At: s.At, Reason: s.Reason}
					return m, nil
				})
				if err != nil {
					return f.Explain(err)
				}
				if wantsJSON(c) {
					h, _ := f.Roster().ByName(args[0])
					return view.WriteJSON(c.OutOrStdout(), view.HostMark{Host: h.Name, Address: h.Address.String(), Mark: mark, Word: mark.Word()})
				}
				fmt.Fprintf(c.OutOrStdout(), "%s can be tried again, requested by %s\n", args[0], s.By)
				fmt.Fprintln(c.OutOrStdout(), "its record is forgiven: earlier absences and time over the limits do not count")
				if !mark.IsEligible() {
					fmt.Fprintf(c.OutOrStdout(), "it is %s; to allow it a vote, run: suffrage host eligible %s\n", mark.Word(), args[0])
				}
				return nil
			})
		},
	}
	sayFlags(c)
	return c
}
