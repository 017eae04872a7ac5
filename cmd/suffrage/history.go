package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership/etcd"
)

func newHistoryCmd() *cobra.Command {
	var last int
	c := &cobra.Command{
		Use:   "history",
		Short: "Show who changed what, when and why",
		Long: fmt.Sprintf(`Lists the changes that people made (mode, pause, target, marks, requests), the
operations and the leader moves, newest first. Suffrage keeps the last %d changes
and the last %d operations.

Exit codes: 0 listed; 1 not all could be read, with the reason; 2 wrong
arguments or settings.`, etcd.MaxWords, etcd.MaxOperations),
		Example: "  suffrage history\n  suffrage history --last 500 -o json | jq '.[] | select(.what == \"mode active\")'",
		Args:    exactly(),
		RunE: func(c *cobra.Command, _ []string) error {
			return newest(c, last, etcd.MaxWords, func(ctx context.Context, f *fleet.Client) error {
				all, err := etcd.Words(ctx, f.KV, last)
				if err != nil && len(all) == 0 {
					return f.Explain(err)
				}
				ended, opsErr := etcd.Operations(ctx, f.KV, last)
				for _, op := range ended {
					all = append(all, etcd.Word{At: op.Begun, By: op.By, What: op.Title() + ": " + string(op.Outcome), Reason: cmp.Or(op.TurnedBack, op.Why)})
				}
				moves, movesErr := etcd.LeaderMoves(ctx, f.KV)
				for _, m := range moves {
					all = append(all, etcd.Word{At: m.At, By: m.By, What: m.String(), Reason: m.Why})
				}
				slices.SortStableFunc(all, func(a, b etcd.Word) int { return b.At.Compare(a.At) })
				all = all[:min(len(all), last)]
				err = errors.Join(err, opsErr, movesErr)
				if wantsJSON(c) {
					return errors.Join(view.WriteJSON(c.OutOrStdout(), all), err)
				}
				if len(all) == 0 {
					fmt.Fprintln(c.OutOrStdout(), "nobody has changed anything yet")
					return err
				}
				rows, now := [][]string{{"WHEN", "WHO", "WHAT", "WHY"}}, time.Now()
				for _, w := range all {
					rows = append(rows, []string{view.Ago(w.At, now), w.By, w.What, cmp.Or(w.Reason, "-")})
				}
				view.Table(c.OutOrStdout(), rows)
				return err
			})
		},
	}
	c.Flags().IntVar(&last, "last", 20, fmt.Sprintf("how many, 1 to %d", etcd.MaxWords))
	return c
}

// newest opens the fleet for a command that lists the newest entries, at most so many.
func newest(c *cobra.Command, last, most int, list func(context.Context, *fleet.Client) error) error {
	if last < 1 || last > most {
		return config.Invalid(fmt.Errorf("--last %d: allowed are 1 to %d", last, most))
	}
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	return list(ctx, f)
}
