package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newHostUpCmd() *cobra.Command {
	var gone bool
	c := &cobra.Command{
		Use:   "up HOST",
		Short: "Wait until a host that was down is healthy, and end its downtime",
		Long: `Run this when the host runs again after 'suffrage host down'. It waits until the agent
and the etcd there answer and have caught up, and says what it is waiting for. Then
the next host may go down. With Kubernetes, pods may run there again, unless you
cordoned the Node yourself.

Ctrl-C ends only the waiting: the host stays marked as down. With --gone it does not
wait. That is for a host that will not come back. Its Node stays cordoned, and it keeps
its vote until you run 'suffrage remove-dead HOST'.

Exit codes: 0 the host is healthy, or with --gone not marked as down; 1 not so, with
the reason; 2 wrong arguments or settings.`,
		Example:           "  suffrage host up h2\n  timeout 10m suffrage host up h2 || echo look at h2",
		Args:              exactly("HOST"),
		ValidArgsFunction: completeHosts,
		RunE: func(c *cobra.Command, args []string) error {
			s, err := saidBy(c)
			if err != nil {
				return err
			}
			f, err := fleet.Open(configPath(c), progressOf(c))
			if err != nil {
				return err
			}
			defer f.Close()
			unknown := f.CheckHosts(args) // one that was removed from the roster may still be down
			var d *membership.Downtime
			if gone {
				d, err = downtimeOf(c, f, args[0])
				if err == nil && d == nil {
					err = unknown
				}
			} else if err = rolling(c, f, args[0]); err == nil {
				d, err = awaitUp(c.Context(), f, progressOf(c), args[0])
			}
			if err != nil {
				return err
			}
			return bringUp(c, f, args[0], d, gone, s)
		},
	}
	c.Flags().BoolVar(&gone, "gone", false, "do not wait: the host will not come back")
	sayFlags(c)
	return c
}

// bringUp ends a downtime of a host, if there is one.
func bringUp(c *cobra.Command, f *fleet.Client, host string, d *membership.Downtime, gone bool, s said) error {
	if d != nil {
		ctx, cancel := f.WithTimeout(c.Context())
		defer cancel()
		m := f.Maintainer(progressOf(c))
		m.Workloads = f.Workloads(fleet.DrainOptions{Disabled: gone && !agentAnswers(c, f, host)}) // the settings may have changed since the drain
		if err := m.End(ctx, *d, s.By, s.Reason); err != nil {
			return f.Explain(err)
		}
	}
	switch {
	case wantsJSON(c):
		return view.WriteJSON(c.OutOrStdout(), view.HostUp{Host: host, Downtime: d})
	case gone:
		fmt.Fprintf(c.OutOrStdout(), "%s is not marked as down any more\n", host)
	default:
		fmt.Fprintf(c.OutOrStdout(), "%s is healthy; another host may go down\n", host)
	}
	return nil
}

// agentAnswers reports whether a host's agent does.
func agentAnswers(c *cobra.Command, f *fleet.Client, host string) bool {
	l, err := f.Inspect(c.Context())
	h, _ := l.Inputs.View.HostNamed(host)
	return err == nil && h.Reachable
}

// downtimeOf is that of a host, nil for none.
func downtimeOf(c *cobra.Command, f *fleet.Client, host string) (*membership.Downtime, error) {
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	d, err := etcd.LoadDowntime(ctx, f.KV)
	if err != nil {
		return nil, f.Explain(err)
	}
	if d == nil || d.Host != host {
		return nil, nil
	}
	return d, nil
}

// rolling refuses a host that a rollout is working on.
func rolling(c *cobra.Command, f *fleet.Client, host string) error {
	r, err := f.Rollout(c.Context())
	if err != nil || r == nil || r.State != membership.RolloutRuns || r.Current() == nil || r.Current().Host != host {
		return err
	}
	return fmt.Errorf("%s is working on %s, and ends its downtime itself: suffrage rollout status", r, host)
}

// awaitUp says what the host still lacks, until it lacks nothing. It returns the downtime from the
// beginning. If somebody takes the host down again meanwhile, that downtime stays.
func awaitUp(ctx context.Context, f *fleet.Client, tell func(string), host string) (d *membership.Downtime, err error) {
	look, told := f.NewGatherer(nil), ""
	for seen := false; ; {
		in, err := f.Gather(ctx, look)
		if ctx.Err() != nil {
			return nil, fmt.Errorf("stopped waiting, and %s is not known to be healthy; to go on: suffrage host up %[1]s", host)
		}
		if err != nil {
			return nil, err
		}
		if err := listed(in, host); err != nil {
			return nil, err
		}
		if !seen && in.View.Error == "" {
			if seen = true; in.Downtime != nil && in.Downtime.Host == host {
				d = in.Downtime
			}
		}
		lacks, key := stillLacks(in, host, d)
		if lacks == "" && d != nil && stillRuns(ctx, f, *d) {
			lacks, key = "the program of its downtime still runs there: "+d.Task, "program"
		}
		if lacks == "" {
			return d, nil
		}
		if key != told { // errors change while a host boots, and need not be told each time
			tell("waiting: " + lacks)
			told = key
		}
		select {
		case <-ctx.Done():
		case <-time.After(lookEvery):
		}
	}
}

// stillLacks is the first thing that a host lacks after its downtime, and the same without figures.
func stillLacks(in membership.Inputs, host string, d *membership.Downtime) (lacks, key string) {
	if held := membership.Returning(in, host); len(held) > 0 {
		return held[0].String(), refused(held[0])
	}
	if d != nil && !d.Rebooted(in.View) {
		return fmt.Sprintf("%s has not rebooted yet; if it will not: suffrage host up %[1]s --gone", host), "reboot"
	}
	return "", ""
}

// stillRuns reports whether the host runs the program that it was taken down for.
func stillRuns(ctx context.Context, f *fleet.Client, d membership.Downtime) bool {
	program, is := strings.CutPrefix(d.Task, string(membership.RunProgram)+" ")
	if !is {
		return false
	}
	ran, err := f.Agents.Ran(ctx, d.Host, program)
	return err == nil && ran.Runs
}
