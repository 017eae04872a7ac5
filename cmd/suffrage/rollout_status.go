package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newRolloutStatusCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the newest rollout",
		Long: `Shows how far the newest rollout is, host by host, and why it stopped.

Exit codes: 0 it is running or done, or there was none; 1 it stopped, or etcd does
not answer.`,
		Example: "  suffrage rollout status -o json | jq -r .state",
		Args:    cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			r, err := f.Rollout(c.Context())
			if err != nil {
				return err
			}
			return printRollout(c, r)
		}),
	}
}

func newRolloutStopCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "stop",
		Short: "Begin no further host",
		Long: `The host that is down now is still brought back. To continue within a day, run the
command that began the rollout.`,
		Example: `  suffrage rollout stop --reason "wait until tonight"`,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return saying(c, nil, func(f *fleet.Client, s said) error {
				ctx, cancel := f.WithTimeout(c.Context())
				defer cancel()
				var now membership.Rollout
				err := etcd.ChangeRollout(ctx, f.KV, nil, func(there *membership.Rollout) (*membership.Rollout, error) {
					if there == nil || there.State != membership.RolloutRuns {
						return nil, errNoRollout
					}
					now = *there
					now.StopBy = s.By
					return &now, nil
				}, etcd.Word{At: s.At, By: s.By, What: "rollout stop", Reason: s.Reason})
				switch {
				case errors.Is(err, errNoRollout):
					return errNoRollout
				case err != nil:
					return f.Explain(err)
				case wantsJSON(c):
					return view.WriteJSON(c.OutOrStdout(), now)
				}
				fmt.Fprintf(c.OutOrStdout(), "%s begins no further host; %s\n", now, now.Progress())
				return nil
			})
		},
	}
	sayFlags(c)
	return c
}

var errNoRollout = errors.New("no rollout is running: suffrage rollout status")

// printRollout shows a rollout. If it stopped, that is an error.
func printRollout(c *cobra.Command, r *membership.Rollout) error {
	switch {
	case wantsJSON(c):
		if err := view.WriteJSON(c.OutOrStdout(), r); err != nil {
			return err
		}
	case r == nil:
		fmt.Fprintln(c.OutOrStdout(), "there was no rollout yet")
	default:
		view.PrintRollout(c.OutOrStdout(), *r)
	}
	if r == nil || r.State != membership.RolloutStopped {
		return nil
	}
	if !r.GoesOn(time.Now()) {
		return &exitError{exitFailed, fmt.Errorf("%s stopped", r)}
	}
	return &exitError{exitFailed, fmt.Errorf("%s stopped; to continue within a day, run: %s", r, commandOf(*r))}
}

// commandOf is the command that continues a rollout.
func commandOf(r membership.Rollout) string {
	text := "suffrage " + r.String()
	add := func(is bool, flag string) {
		if is {
			text += " " + flag
		}
	}
	add(r.WhenRequired, "--when-required")
	if r.To != nil {
		add(true, "--to "+r.To.What+"="+r.To.Version)
	}
	add(r.For.Std() != workTime(r.Work), "--for "+r.For.String())
	add(r.Soak.Std() != soakTime, "--soak "+r.Soak.String())
	add(r.NoDrain && r.Work != membership.RestartEtcd, "--no-drain")
	add(r.DeleteEmptyDirData && r.Work != membership.RestartEtcd, "--delete-emptydir-data")
	return text
}
