package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newOperationsCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "operations",
		Short: "Show what Suffrage has changed, or undo an operation",
		Long: fmt.Sprintf(`An operation is one change of votes, such as a swap. etcd stores the open one and the
last %d that ended, each with its steps, measurements before and after, and snapshot.
An operation ends as
  completed  everything was done
  undone     the voters are the same as before: something went wrong, or the
             owner asked for it (suffrage operations undo)
  stopped    the owner ended it (suffrage operations stop)`, etcd.MaxOperations),
		Example: "  suffrage operations list\n  suffrage operations show 20260301t000000-1",
	}
	c.AddCommand(newOperationsListCmd(), newOperationsShowCmd(), newOperationsUndoCmd(), newOperationsWithdrawCmd(), newOperationsStopCmd(), newOperationsRetryCmd())
	return c
}

func newOperationsListCmd() *cobra.Command {
	var last int
	c := &cobra.Command{
		Use:   "list",
		Short: "List the open operation and past ones, newest first",
		Long: `Below each change of voters stand three write times: the one before, the one that
the plan promised, and the one just after. They are computed from measured round
trips and fsyncs. The last comes one window after the change.

An operation without write times shows the worst p99 instead: the slowest round
trip between two voters, or the slowest fsync if it replaced a slow disk.

Exit codes: 0 listed; 1 not all could be read, with the reason; 2 wrong arguments
or settings.`,
		Example: "  suffrage operations list\n  suffrage operations list --last 5 -o json | jq -r '.[].outcome'",
		Args:    exactArgs(),
		RunE: func(c *cobra.Command, _ []string) error {
			return listNewest(c, last, etcd.MaxOperations, func(ctx context.Context, f *fleet.Client) error {
				ended, err := etcd.Operations(ctx, f.KV, last)
				if err != nil && len(ended) == 0 {
					return f.Explain(err)
				}
				open, _, openErr := f.Lease.Open(ctx)
				now := time.Now()
				out := view.OperationRecords(open, ended, now)
				out = out[:min(len(out), last)]
				if wantsJSON(c) {
					return errors.Join(view.WriteJSON(c.OutOrStdout(), out), err, openErr)
				}
				if len(out) == 0 {
					fmt.Fprintln(c.OutOrStdout(), "no operations yet")
				} else {
					view.PrintOperations(c.OutOrStdout(), out, now)
				}
				return errors.Join(err, openErr)
			})
		},
	}
	c.Flags().IntVar(&last, "last", 20, fmt.Sprintf("number of operations to show, 1 to %d", etcd.MaxOperations))
	return c
}

func newOperationsShowCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "show ID",
		Short: "Show one operation with its steps and measurements",
		Long: `Exit codes: 0 shown; 1 it could not be read, with the reason; 2 wrong arguments or
settings, or no operation has this ID.`,
		Example: "  suffrage operations show 20260301t140005-7\n  suffrage operations show 20260301t140005-7 -o json | jq .steps",
		Args:    exactArgs("ID"),

		ValidArgsFunction: completeOperations,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, args []string) error {
			ctx, cancel := f.WithTimeout(c.Context())
			defer cancel()
			op, err := etcd.FindOperation(ctx, f.KV, f.Lease, args[0])
			if errors.Is(err, etcd.ErrNoOperation) {
				return config.Invalid(advice.Errorf("there is no operation %s; to see all, run: %s", args[0], advice.Run("suffrage operations list")))
			}
			if err != nil {
				return f.Explain(err)
			}
			r := view.NewOperationRecord(op, time.Now())
			return printResult(c, r, r.Print)
		}),
	}
}

func newOperationsWithdrawCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "withdraw HOST",
		Short: "Cancel a removal request that an ended operation left behind",
		Long: `A removal request without an open operation blocks every swap (stale-removal),
because it could still be carried out later. This command cancels the request and
checks that it is gone. It refuses while the operation is open.

Exit codes: 0 no request is left; 1 it is still there, with the reason; 2 wrong
arguments or settings, or the host is not in the host list.`,
		Example:           "  suffrage operations withdraw h3",
		Args:              exactArgs("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, args []string) error {
			if err := f.CheckHosts(args[:1]); err != nil {
				return err
			}
			if err := action.WithdrawRemoval(c.Context(), f, args[0]); err != nil {
				return err
			}
			return printResultf(c, map[string]any{"host": args[0], "asked_for": false}, "no removal request is left for %s\n", args[0])
		}),
	}
}

// completeOperations completes the IDs of operations, with what each is. A shell does not
// wait long.
func completeOperations(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil || len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer f.Close()
	ctx, cancel := context.WithTimeout(c.Context(), fleet.SlowAfter)
	defer cancel()
	var all []membership.Operation
	if open, _, err := f.Lease.Open(ctx); err == nil && open != nil {
		all = append(all, *open)
	}
	var ended []membership.Operation
	if c.Name() != "stop" && c.Name() != "undo" { // these need an open one
		ended, _ = etcd.Operations(ctx, f.KV, fleet.RecentOperations)
	}
	var ids []string
	for _, op := range append(all, ended...) {
		if c.Name() == "retry" && !op.Failed() {
			continue
		}
		ids = append(ids, op.ID+"\t"+op.Title()+" "+cmp.Or(string(op.Outcome), "under way"))
	}
	return ids, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
}

func newOperationsStopCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "stop ID",
		Short: "End an operation where it is, without undoing it",
		Long: `Use this if an operation can neither continue nor be undone: a host is gone for
good, or somebody else has changed the members. The members stay as they are, and
you do the rest. That can leave an extra voter. To go back instead, use suffrage
operations undo.

The controller cancels a removal request of the operation and unfences its voter.
If the agent there does not answer, the fence stays and suffrage status warns of
it. If the mode holds an older version's operation, the stop needs --any-mode.

Exit codes: 0 the controller will stop it in its next round; 1 not done, with the
reason; 2 wrong arguments or settings, or no operation with this ID is open.`,
		Example: "  suffrage operations stop 20260301t000000-1 --reason \"restored from a snapshot\"",
		Args:    exactArgs("ID"),
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, args []string) error {
			r, err := perform(c, f, action.StopOperation{Actor: actor, ID: args[0], Permitted: wantsAnyMode(c)})
			if err != nil {
				return err
			}
			return printResultf(c, r.Stop, "operation %s will end where it is, requested by %s\n%s", args[0], actor.By, r.Notes)
		}),

		ValidArgsFunction: completeOperations,
	}
	requestFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

func newHistoryCmd() *cobra.Command {
	var last int
	c := &cobra.Command{
		Use:   "history",
		Short: "Show who changed what, when and why",
		Long: fmt.Sprintf(`Lists the changes that people made (mode, pause, target, marks, requests), the
operations and the leader moves, newest first. Suffrage keeps the last %d changes
and the last %d operations.

Exit codes: 0 listed; 1 not all could be read, with the reason; 2 wrong
arguments or settings.`, etcd.MaxLogEntries, etcd.MaxOperations),
		Example: "  suffrage history\n  suffrage history --last 500 -o json | jq '.[] | select(.what == \"mode active\")'",
		Args:    exactArgs(),
		RunE: func(c *cobra.Command, _ []string) error {
			return listNewest(c, last, etcd.MaxLogEntries, func(ctx context.Context, f *fleet.Client) error {
				all, err := etcd.HistoryEntries(ctx, f.KV, last)
				if err != nil && len(all) == 0 {
					return f.Explain(err)
				}
				ended, opsErr := etcd.Operations(ctx, f.KV, last)
				for _, op := range ended {
					why := membership.StoredAdvice(cmp.Or(op.TurnedBack, op.Why))
					w := etcd.LogEntry{At: op.Begun, By: op.By, What: op.Title() + ": " + string(op.Outcome), Reason: why.String()}
					all = append(all, etcd.HistoryEntry{LogEntry: w})
				}
				moves, movesErr := etcd.LeaderMoves(ctx, f.KV)
				for _, m := range moves {
					w := etcd.LogEntry{At: m.At, By: m.By, What: m.String(), Reason: m.Why}
					all = append(all, etcd.HistoryEntry{LogEntry: w})
				}
				slices.SortStableFunc(all, func(a, b etcd.HistoryEntry) int { return b.At.Compare(a.At) })
				all = all[:min(len(all), last)]
				err = errors.Join(err, opsErr, movesErr)
				if wantsJSON(c) {
					return errors.Join(view.WriteJSON(c.OutOrStdout(), all), err)
				}
				if len(all) == 0 {
					fmt.Fprintln(c.OutOrStdout(), "nobody has changed anything yet")
					return err
				}
				rows, now := [][]string{{"WHEN", "WHO", "USER", "WHAT", "WHY"}}, time.Now()
				for _, w := range all {
					rows = append(rows, []string{view.Ago(w.At, now), w.By, w.UserText(), w.What, cmp.Or(w.Reason, "-")})
				}
				view.Table(c.OutOrStdout(), rows)
				return err
			})
		},
	}
	c.Flags().IntVar(&last, "last", 20, fmt.Sprintf("how many, 1 to %d", etcd.MaxLogEntries))
	return c
}

// listNewest opens the fleet for a command that lists the newest entries, at most so many.
func listNewest(c *cobra.Command, last, most int, list func(context.Context, *fleet.Client) error) error {
	if last < 1 || last > most {
		return config.Invalid(fmt.Errorf("--last %d: allowed are 1 to %d", last, most))
	}
	return useFleet(c, func(f *fleet.Client) error {
		ctx, cancel := f.WithTimeout(c.Context())
		defer cancel()
		return list(ctx, f)
	})
}

func newOperationsRetryCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "retry ID",
		Short: "Try an undone or stopped operation again",
		Long: `Use this after you have fixed what made a swap, a regrade or the removal of a
dead member fail. The mode must be active, unless you add --any-mode.

The command shows why the first try failed, checks all conditions again, and
asks. A removal needs the same typed text as remove-dead. The command refuses if
a later operation has changed the members or involved one of the same hosts.

The controller starts a new operation, whose reason names the first try. The
command reports each step. Ctrl-C ends only the report.

Exit codes: 0 done, or nothing to do; 1 refused, undone, or not followed to the
end, with the reason; 2 wrong arguments or settings, no operation has this ID,
or not confirmed.`,
		Example:           `  suffrage operations retry 20260301t000000-1 --reason "the port is open"`,
		Args:              exactArgs("ID"),
		ValidArgsFunction: completeOperations,
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, args []string) error {
			return performOperation(c, f, &action.Retry{Actor: actor, ID: args[0], Permitted: wantsAnyMode(c)})
		}),
	}
	requestFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	confirmFlag(c)
	return c
}

func newOperationsUndoCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "undo [ID]",
		Short: "Undo the open operation, or say why it has to finish",
		Long: `Goes back to the earlier voters: the old voter keeps its vote, and the new one
becomes a standby again. A regraded server gets its earlier grade. It works in
every mode, and during a pause. With ID it undoes only that operation.

The controller cancels the removal request first, then lifts the old voter's
fence, and removes the new member last. It removes a voter only while all others
are healthy. A host that had begun to join gets no vote for a while (quarantine).

An operation has to finish once the old voter's member is removed. So does one
whose new member votes while an earlier voter's etcd does not answer, unless only
the operation's fence keeps that down. The command says so.

An undo does not keep Suffrage from planning the change again. For that, run
suffrage pause. The command reports until the operation has ended. Ctrl-C ends
only the report.

Exit codes: 0 undone; 1 none is open, it has to finish, or it was not followed to
the end, with the reason; 2 wrong arguments or settings, no operation with this ID
is open, or not confirmed.`,
		Example:           `  suffrage operations undo --reason "h4 moves to another rack tomorrow"`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeOperations,
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, args []string) error {
			a := &action.Undo{Actor: actor}
			if len(args) == 1 {
				a.ID = args[0]
			}
			if _, err := perform(c, f, a); err != nil {
				return err
			}
			op, err := a.Wait(c.Context(), f)
			if err != nil {
				return err
			}
			r := view.NewOperationRecord(op, time.Now())
			if err := printResult(c, r, r.Print); err != nil || op.Outcome == membership.Undone {
				return err
			}
			return fmt.Errorf("operation %s ended %s before it could be undone", op.ID, op.Outcome)
		}),
	}
	actorFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}
