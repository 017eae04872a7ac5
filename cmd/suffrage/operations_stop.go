package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newOperationsStopCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "stop ID",
		Short: "End an operation where it is, without undoing it",
		Long: `Use this if an operation can neither continue nor be undone, because somebody else
changed the members. The members stay as they are, and you do the rest.

The controller cancels a removal request of the operation and unfences its voter.
If the agent there does not answer, the fence stays and suffrage status warns of
it. The mode must be active.

Exit codes: 0 the controller will stop it in its next round; 1 not done, with the
reason; 2 wrong arguments or settings, or no operation with this ID is open.`,
		Example: "  suffrage operations stop 20260301t000000-1 --reason \"restored from a snapshot\"",
		Args:    exactly("ID"),
		RunE:    stopOperation,

		ValidArgsFunction: completeOperations,
	}
	sayFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

func stopOperation(c *cobra.Command, args []string) error {
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	ctx, cancel := f.WithTimeout(c.Context())
	open, _, err := f.Lease.Open(ctx)
	cancel()
	switch {
	case err != nil:
		return f.Explain(err)
	case open == nil || open.ID != args[0]:
		return config.Invalid(fmt.Errorf("no operation %q is open: suffrage operations list shows them", args[0]))
	}
	if err := confirm(c, fmt.Sprintf("Operation %s (%s) will end where it is. Members stay as they are. A fenced voter is unfenced if its agent answers.", open.ID, open.Title())); err != nil {
		return err
	}
	s, err := saidBy(c)
	if err != nil {
		return err
	}
	stop := membership.Stop{Operation: open.ID, By: s.By, At: s.At, Reason: s.Reason}
	// The owner may have read the question for longer than a call may take.
	ctx, cancel = f.WithTimeout(c.Context())
	defer cancel()
	policy, err := etcd.UpdatePolicy(ctx, f.KV, func(p etcd.Policy) (etcd.Policy, error) {
		p.Stop = &stop
		return p, nil
	})
	if err != nil {
		return f.Explain(err)
	}
	if wantsJSON(c) {
		return view.WriteJSON(c.OutOrStdout(), stop)
	}
	fmt.Fprintf(c.OutOrStdout(), "operation %s will end where it is, requested by %s\n", open.ID, s.By)
	if q, err := etcd.LoadRequest(ctx, f.KV); err == nil && q != nil && q.Change() == membership.Resize {
		fmt.Fprintf(c.OutOrStdout(), "the next operation starts after the cooldown, for this request: %s; %s\n", q, lifts(*q))
	}
	if policy.Mode != nil && policy.Mode.Value != membership.Active {
		fmt.Fprintln(c.OutOrStdout(), "the mode is "+policy.Mode.Value+": the controller does this after suffrage mode active")
	}
	return nil
}
