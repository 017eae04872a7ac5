package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/show/observe"
	"suffrage/internal/show/view"
	"suffrage/internal/show/view/observation"
)

type observeFlags struct {
	etcdFlags
	o observe.Options
}

func newObserveCmd() *cobra.Command {
	f := observeFlags{}
	c := &cobra.Command{
		Use:   "observe",
		Short: "Find the slow host of any etcd, without installing anything",
		Long: `Measures an etcd cluster (3.4 to 3.7), and answers within a minute. It first says
what happened meanwhile, which voter is in trouble and why, and what would help.
It tells apart disks, links, CPUs, memory, clients, hangs and restarts.
Then it shows the figures of each member, and whether a vote could be moved now.
With --k3s it begins with this host, so it also answers while K3s is down, waits
for its quorum, or uses SQLite. It reads the last two days of the journal too,
and says when K3s exited and why. If it knows no cause, it quotes the log.
With --for it measures for that long, and may read the journal for as long.
Ctrl-C ends the measurement early and shows what it has.

It needs no agent and no config file. It sees the disk, CPU and memory of
its own host, so run it on each server. docs/6-other/observe.md explains the
output.

It only reads. A login with --user adds an entry to etcd's log, but changes no
key.

Exit codes: 0 a report was printed; 1 no endpoint returned a member list, with the
reason for each and what this host shows; 2 wrong flags.`,
		Example: `  sudo suffrage observe --k3s
  suffrage observe --endpoints https://10.0.0.1:2379 --cacert ca.crt \
      --cert client.crt --key client.key
  suffrage observe --endpoints http://127.0.0.1:2379 --for 10s -o json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	f.add(c)
	p := c.Flags()
	p.DurationVar(&f.o.For, "for", time.Minute, "how long to measure, 1s to 1h")
	p.StringSliceVar(&f.o.Metrics, "metrics", nil, "URLs of metrics pages (default: each member's client URL, its port 2381, and 127.0.0.1:2381)")
	p.DurationVar(&f.o.ElectionTimeout, "election-timeout", 0, "etcd's election timeout, if no member reports it (default: 5s with K3s, else 1s)")
	return c
}

// options checks the flags and finds K3s.
func (f *observeFlags) options(ctx context.Context) (observe.Options, error) {
	o := f.o
	var err error
	if o.Etcd, err = f.configWith(ctx, observe.K3sServer); err != nil {
		return o, err
	}
	if f.k3s {
		o.K3s, o.K3sDataDir = true, f.k3sDataDir
	}
	if o.For < time.Second || o.For > time.Hour {
		return o, config.Invalid(fmt.Errorf("--for %v: allowed: 1s to 1h", o.For))
	}
	if o.ElectionTimeout < 0 || o.ElectionTimeout > time.Minute {
		return o, config.Invalid(fmt.Errorf("--election-timeout %v: allowed: up to 1m", o.ElectionTimeout))
	}
	return o, nil
}

func (f *observeFlags) run(c *cobra.Command) error {
	o, err := f.options(c.Context())
	if err != nil {
		return err
	}
	o.Within = !c.Flags().Changed("for")
	if o.User, o.Password, err = readLogin(c, f.user); err != nil {
		return err
	}
	w, terminal := terminalOf(c.ErrOrStderr())
	progress := &progress{w: w, terminal: terminal, last: -time.Hour}
	o.Progress = progress.say
	r, err := observe.Run(c.Context(), o)
	progress.end()
	if err != nil && !errors.Is(err, observe.ErrUnreachable) {
		return err
	}
	if wantsJSON(c) {
		if err := view.WriteJSON(c.OutOrStdout(), r); err != nil {
			return err
		}
	}
	if err != nil {
		return errors.New(observation.UnreachableEndpoints(r))
	}
	if !wantsJSON(c) {
		observation.Print(c.OutOrStdout(), r)
	}
	return nil
}

// progress is one line on stderr that is written over on a terminal, and said
// every 15 seconds elsewhere.
type progress struct {
	w        io.Writer
	terminal bool
	last     time.Duration
	said     bool
}

func (p *progress) say(elapsed time.Duration, members, responding int) {
	if !p.terminal && elapsed-p.last < 15*time.Second {
		return
	}
	p.last, p.said = elapsed, true
	text := fmt.Sprintf("observing: %3.0f s; %d of %d members respond", elapsed.Seconds(), responding, members)
	if members == 0 {
		text = fmt.Sprintf("observing: %3.0f s; only this host so far", elapsed.Seconds())
	}
	if p.terminal {
		fmt.Fprintf(p.w, "\r%s", text)
		return
	}
	fmt.Fprintln(p.w, text)
}

func (p *progress) end() {
	if p.terminal && p.said {
		fmt.Fprintf(p.w, "\r%60s\r", "")
	}
}
