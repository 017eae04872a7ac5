package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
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
					return printJSON(c.OutOrStdout(), now)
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
		if err := printJSON(c.OutOrStdout(), r); err != nil {
			return err
		}
	case r == nil:
		fmt.Fprintln(c.OutOrStdout(), "there was no rollout yet")
	default:
		showRollout(c.OutOrStdout(), *r)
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

func showRollout(w io.Writer, r membership.Rollout) {
	fmt.Fprintln(w, wrap(doing(r), ""))
	fmt.Fprintf(w, "begun %s by %s\n\n", stampOf(r.Begun), r.By)
	rows := [][]string{{"HOST", "STATE", "SINCE"}}
	for _, h := range r.Hosts {
		at := ""
		if since := cmp.Or(h.Back, h.Begun); !since.IsZero() && h.State != membership.HostWaits {
			at = ago(since, time.Now())
		}
		rows = append(rows, []string{h.Host, string(h.State), at})
	}
	table(w, rows)
}

// doing is the first line about a rollout.
func doing(r membership.Rollout) string {
	text := r.String() + ": " + r.Progress()
	switch h := r.Current(); {
	case r.State == membership.RolloutStopped:
		return r.String() + " stopped: " + r.Why + "; " + r.Progress()
	case r.State == membership.RolloutDone:
		return r.String() + " is done: " + r.Progress()
	case h != nil && h.State == membership.HostWorks:
		text += "; " + h.Host + " is under way"
	}
	if r.Why != "" {
		text += "; " + r.Why
	}
	if r.StopBy != "" {
		text += "; no further host begins, as " + r.StopBy + " asked"
	}
	return text
}
